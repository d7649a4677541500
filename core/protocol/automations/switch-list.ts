import { z } from 'zod';

/**
 * The topic through which automations register their switches, so that a broker that refuses other devices keeps the switches connected. A
 * gateway subscribes at every broker, with one user property `switch` per switch. A gateway that
 * cannot ingest adds the property `reports` to get copies of the switches' messages. A broker that cannot write its journal signals this
 * with an empty message on this topic every second.
 */
export const SWITCHES_TOPIC = '$SYS/lattice/switches';

/** A switch's command topic. `safe` is the payload that turns the switch off, set if it must not stay on without its automation. */
export const listedSwitchSchema = z.object({ topic: z.string(), safe: z.string().optional() });
export type ListedSwitch = z.infer<typeof listedSwitchSchema>;

/** Automations subscribe to this with the user properties `id` and `topic`, and the broker responds with that topic's `Receivers`. */
export const RECEIVERS_TOPIC = '$SYS/lattice/receivers';

/** `canQueue`: a receiver has a persistent session, and the broker can write its journal. */
export const receiversSchema = z.object({ id: z.string(), isConnected: z.boolean(), canQueue: z.boolean() });
export type Receivers = z.infer<typeof receiversSchema>;
