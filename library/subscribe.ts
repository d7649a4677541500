import { randomUUID } from 'node:crypto';
import { LatticeError } from '../core/base/errors/index.ts';
import { systemRandom } from '../core/base/random/index.ts';
import { systemClock as clock, repeat } from '../core/base/time/index.ts';
import { brokerClient, type ConnectionEnd, connectError, isTurnedAway, Roaming } from '../core/device/link/index.ts';
import { BROKERS_TOPIC, isStreamTopic, MISSED_TOPIC, type Missed, streamTopic } from '../core/protocol/index.ts';
import { ConnectionState } from './connection.ts';
import { checkOptions, SUBSCRIBE_OPTIONS } from './options.ts';
import { streamedReading } from './reading.ts';
import type { Reading, SubscribeOptions, Subscription, Values } from './types.ts';

const CONNECT_TIMEOUT_MS = 10_000;
const KEEPALIVE_S = 30;
const END_TIMEOUT_MS = 1_000;

/**
 * mqtt.js reads no further packet until the current message is acknowledged. So only one reading is held here, and a slow consumer's
 * backlog waits in the broker's session, under its limits.
 */
/** `T` describes the values of the selected devices. It is not checked at run time. */
export function subscribe<T extends object = Values>(options: SubscribeOptions): Promise<Subscription<T>>;
/** Subscribes to the site's readings. Resolves and rejects as `connect` does, and reconnects by itself. */
export function subscribe(options: SubscribeOptions): Promise<Subscription>;
export async function subscribe(options: SubscribeOptions): Promise<Subscription> {
  const { brokers, tls } = checkOptions(options, SUBSCRIBE_OPTIONS);
  const { username, password, site, devices, session } = options;
  const filters = (devices ?? ['+']).map((device) => streamTopic(site, device));
  const state = new ConnectionState();
  const closed = new AbortController();
  let held: { reading: Reading; acknowledge: () => void } | undefined;
  let wake = (): void => {};
  let leave = (): void => {};
  const roaming = new Roaming({ brokers, clock, random: systemRandom(), onLeave: () => leave() });

  const connection = (broker: string): Promise<ConnectionEnd> =>
    new Promise((resolve) => {
      const login = { ...(username && { username }), ...(password && { password }) };
      const identity = { clientId: session ?? `subscriber-${randomUUID()}`, clean: session === undefined };
      const timing = { connectTimeout: CONNECT_TIMEOUT_MS, reconnectPeriod: 0, keepalive: KEEPALIVE_S };
      const client = brokerClient(broker, { ...login, ...identity, ...timing, writeCache: false }, { tls });
      let how: ConnectionEnd = 'failed';
      let reason = new LatticeError('UNREACHABLE', `${broker} closed the connection.`);
      const online = (): void => void (state.isOnline || state.online(broker));
      leave = () => {
        how = 'left';
        reason = new LatticeError('CLIENT_MOVED', `Switched from ${broker} to another broker.`);
        const timer = clock.setTimer(client.connected ? END_TIMEOUT_MS : 0, () => client.stream.destroy());
        client.once('close', () => timer.cancel()).end();
      };
      // While a reading is held, mqtt.js cannot read the PINGRESP. It would reconnect, and a slow loop would get that reading forever.
      let isHolding = false;
      const pings = repeat(clock, (KEEPALIVE_S * 1_000) / 2, () => {
        if (!isHolding) return;
        client.sendPing();
        client.reschedulePing(true);
      });
      client.handleMessage = ({ topic, payload }, acknowledge) => {
        if (topic === BROKERS_TOPIC) roaming.takeList(payload as Buffer);
        if (topic === MISSED_TOPIC) {
          const { code, message } = JSON.parse(String(payload)) as Missed;
          state.emit('warning', new LatticeError(code, message));
        }
        const reading = isStreamTopic(topic) ? streamedReading(topic, payload) : undefined;
        // A persistent session keeps the subscriptions of earlier runs too.
        if (!reading || (site ?? reading.site) !== reading.site || devices?.includes(reading.device) === false)
          return acknowledge();
        // A reading can precede the SUBACK, which then waits behind it.
        online();
        isHolding = true;
        held = {
          reading,
          acknowledge() {
            isHolding = false;
            acknowledge();
          },
        };
        wake();
      };
      client.on('connect', () => {
        roaming.connected(broker);
        client.subscribe(BROKERS_TOPIC, () => {});
        client.subscribe(filters, { qos: 1 }, (error) => {
          if (!error) return online();
          if (!client.connected) return;
          const remedy = 'Use a reader, or grant the topics with `lattice user acl`.';
          reason = new LatticeError('AUTH_FAILED', `The account may not read ${filters.join(', ')}.`, { remedy });
          client.end(true);
        });
        if (session !== undefined) client.subscribe(MISSED_TOPIC, () => {});
      });
      client.on('error', (error) => {
        reason = connectError(error, broker, { cert: tls?.cert });
        if (isTurnedAway(error)) how = 'turnedAway';
        client.end(true);
      });
      client.once('close', () => {
        client.end(true);
        // Packets that it has already parsed must not replace the next connection's reading.
        client.handleMessage = () => {};
        pings.cancel();
        leave = () => {};
        if (!closed.signal.aborted) state.offline(reason);
        resolve(how);
      });
    });

  const running = (async () => {
    while (!closed.signal.aborted) {
      roaming.ended(await connection(roaming.next()));
      await roaming.wait(closed.signal);
    }
    state.isOnline = false;
  })();
  const close = (): Promise<void> => {
    if (!closed.signal.aborted) leave();
    closed.abort();
    wake();
    return running;
  };
  async function* readings(): AsyncGenerator<Reading> {
    try {
      while (!closed.signal.aborted) {
        const taken = held;
        held = undefined;
        if (taken === undefined) await new Promise<void>((resolve) => (wake = resolve));
        else yield taken.reading;
        taken?.acknowledge();
      }
    } finally {
      await close();
    }
  }
  const iterator = readings();
  return state.first({ close, [Symbol.asyncIterator]: () => iterator }, brokers.length);
}
