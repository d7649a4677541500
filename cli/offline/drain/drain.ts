import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import type { MqttClient } from 'mqtt';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { count } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, delay, systemClock } from '../../../core/base/time/index.ts';
import { type BrokerCommand, type BrokerReply, brokerReplySchema, meshTopic } from '../../../core/protocol/index.ts';
import { type Endpoints, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { connectionLost, connectToBroker, subscribe } from '../../clients/mqtt.ts';
import { brokerHealth } from '../status/status.ts';
import { warnOfOnlyCopies } from './only-copies.ts';

export interface DrainOptions {
  data: string;
  broker: string;
  undo: boolean;
  wait: boolean;
  json: boolean;
}

type DrainState = Extract<BrokerReply, { isDraining: boolean }>;

const REPLY_TIMEOUT_MS = 5_000;
const PROGRESS_INTERVAL_MS = 500;
/** A drain fails once it has been blocked for this long, which gives the broker time to offer its sessions to several peers. */
const BLOCKED_MS_MAX = 30_000;

/**
 * Drains a broker, or undoes that; `wait` blocks until no clients or offline sessions remain. Throws USAGE for an unknown broker,
 * UNREACHABLE, AUTH_FAILED, COMMAND_INVALID, DRAIN_INCOMPLETE.
 */
export async function drain({ data, broker: id, undo, wait, json }: DrainOptions): Promise<number> {
  const endpoints = loadEndpoints(resolve(data));
  const broker = endpoints.brokers.find((each) => each.id === id);
  if (broker === undefined) {
    const known = endpoints.brokers.map((each) => each.id).join(', ');
    throw new LatticeError('USAGE', `There is no broker "${id}"; the mesh has ${known}.`);
  }
  // Connects to the target broker itself, since only that broker can authenticate the sender.
  const client = await connectToBroker(endpoints, broker);
  try {
    // A site's only broker has nowhere to move its sessions, so `wait` then waits only for its clients to disconnect.
    const isAlone = endpoints.brokers.length === 1;
    const say = (state: DrainState): unknown =>
      io().stdout.write(`${json ? jsonLine(id, state) : text(id, state, isAlone)}\n`);
    const remote = await BrokerRemote.open(client, endpoints, id, systemClock);
    let state = await remote.ask(undo ? 'undrain' : 'drain');
    say(state);
    if (!undo && !(await hasOtherBroker(endpoints, id)))
      io().stderr.write(
        `No other broker accepts devices, so they cannot connect until \`lattice drain ${id} --undo\`.\n`,
      );
    let progressMs = systemClock.monotonicMs();
    while (wait && !undo && (state.clientsLeft > 0 || (state.sessionsLeft && !isAlone))) {
      await delay(systemClock, PROGRESS_INTERVAL_MS);
      const before = state;
      state = await remote.ask('drain');
      const hasChanged = state.clientsLeft !== before.clientsLeft || state.sessionsLeft !== before.sessionsLeft;
      if (hasChanged) say(state);
      if (hasChanged || isAlone || state.obstacle === undefined) progressMs = systemClock.monotonicMs();
      if (systemClock.monotonicMs() - progressMs > BLOCKED_MS_MAX)
        throw new LatticeError('DRAIN_INCOMPLETE', `${id} cannot move its offline sessions. ${state.obstacle}`);
    }
    if (undo || isAlone) return EXIT.ok;
    if (state.clientsLeft === 0 && state.sessionsConnected)
      io().stderr.write(
        `${id} keeps ${counted(state.sessionsConnected, 'persistent session')} of connected operators or switches. Disconnect them before you remove it.\n`,
      );
    if (wait) await warnOfOnlyCopies(data, [id.replace('broker', 'node')]);
    return EXIT.ok;
  } finally {
    await client.endAsync(true);
  }
}

async function hasOtherBroker(endpoints: Endpoints, drained: string): Promise<boolean> {
  for (const broker of endpoints.brokers.filter(({ id }) => id !== drained)) {
    const health = await brokerHealth(endpoints, broker, systemClock).catch(() => undefined);
    if (health && !health.isDraining && health.journalFault === undefined) return true;
  }
  return false;
}

class BrokerRemote {
  readonly #client: MqttClient;
  readonly #clock: Clock;
  readonly #commandTopic: string;
  readonly #lost: Promise<never>;
  #answer: (reply: BrokerReply) => void = () => {};

  private constructor(client: MqttClient, commandTopic: string, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
    this.#commandTopic = commandTopic;
    this.#lost = connectionLost(client);
    client.on('message', (_topic, payload) => {
      const reply = tryParseJson(payload.toString(), brokerReplySchema);
      if (reply !== undefined) this.#answer(reply);
    });
  }

  static async open(client: MqttClient, { site }: Endpoints, broker: string, clock: Clock): Promise<BrokerRemote> {
    const remote = new BrokerRemote(client, meshTopic(site, broker, 'cmd'), clock);
    await subscribe(client, [meshTopic(site, broker, 'reply')], 0);
    return remote;
  }

  /** Throws UNREACHABLE on timeout, COMMAND_INVALID if the broker refuses. */
  async ask(method: BrokerCommand['method']): Promise<DrainState> {
    const id = randomUUID();
    const ended = new AbortController();
    const answered = new Promise<BrokerReply>((resolveReply) => {
      this.#answer = (reply) => {
        if (reply.id === id) resolveReply(reply);
      };
    });
    const late = delay(this.#clock, REPLY_TIMEOUT_MS, ended.signal).then(() => {
      throw new LatticeError('UNREACHABLE', 'The broker did not respond to the command.');
    });
    // Avoids an unhandled rejection once the race is over.
    late.catch(() => {});
    try {
      const published = this.#client.publishAsync(this.#commandTopic, JSON.stringify({ id, method }), { qos: 1 });
      await Promise.race([published, late, this.#lost]);
      const reply = await Promise.race([answered, late, this.#lost]);
      if ('code' in reply) throw new LatticeError('COMMAND_INVALID', reply.reason);
      return reply;
    } finally {
      ended.abort();
    }
  }
}

function jsonLine(broker: string, { isDraining, clientsLeft, sessionsLeft }: DrainState): string {
  return JSON.stringify({ broker, isDraining, clientsLeft, sessionsLeft });
}

function text(broker: string, { isDraining, clientsLeft, sessionsLeft }: DrainState, isAlone: boolean): string {
  if (!isDraining) return `${broker} is accepting clients.`;
  const drained = `${broker} is drained: no clients left. Its links stay up.`;
  if (clientsLeft === 0 && !sessionsLeft) return drained;
  if (clientsLeft === 0 && sessionsLeft && isAlone)
    return `${drained} It is the only broker, so ${counted(sessionsLeft, 'offline session')} will stay there.`;
  const sessions = sessionsLeft && !isAlone ? ` and ${counted(sessionsLeft, 'offline session')}` : '';
  return `${broker} is draining: ${counted(clientsLeft, 'client')}${sessions} left.`;
}

const counted = (amount: number, noun: string): string => `${count(amount)} ${noun}${amount === 1 ? '' : 's'}`;
