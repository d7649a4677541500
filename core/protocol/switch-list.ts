import { z } from 'zod';

/**
 * Automations subscribe to this topic at every broker, with a user property `switch` for each switch that they know. A broker of
 * an earlier release ignores the properties. While a broker cannot write its journal, it sends an empty message here every second.
 * With the user property `reports`, a gateway that cannot ingest asks for copies of the switches' messages.
 */
export const SWITCHES_TOPIC = '$SYS/lattice/switches';

/** A switch's command topic and, while it is driven, the payload for its safe state. */
export const listedSwitchSchema = z.object({ topic: z.string(), safe: z.string().optional() });
export type ListedSwitch = z.infer<typeof listedSwitchSchema>;
