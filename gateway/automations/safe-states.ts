import { randomUUID } from 'node:crypto';
import type { Logger } from 'pino';
import { meshTopic } from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';
import { type Message, onOff } from './core/rule.ts';
import { Engine, type Saved } from './engine.ts';
import { Outages } from './outages.ts';

/** The engine repeats an unconfirmed command every minute, so an older one is no longer wanted. */
const CURRENT_MS = 90_000;

export interface SafeStatesOptions {
  site: string;
  clock: Clock;
  log: Logger;
  send: (message: Message) => void;
}

/** Runs the saved automations in suspension, without inputs, peers or a disk, so that their switches go to the safe state. */
export function holdSafeStates(
  saved: Saved | undefined,
  options: SafeStatesOptions,
): { current(): Message[]; stop(): Promise<void> } {
  const { site, clock, log } = options;
  const latest = new Map<string, { message: Message; atMs: number }>();
  const send = (key: string, message: Message): undefined => {
    latest.set(key, { message, atMs: clock.monotonicMs() });
    options.send(message);
  };
  const engine = new Engine({
    gateway: '',
    // The site's time zone is in the KV store, so schedules cannot be followed.
    timeZone: 'UTC',
    isTimeKnown: () => false,
    transport: { peers: () => [], send: () => false, onFrame: () => () => {} },
    directory: { entry: () => undefined, locationOf: () => undefined, nameOf: (name) => name },
    effects: {
      outages: new Outages(),
      use: () => true,
      async switch({ ownName, output, commands }, isOn) {
        const call = { id: randomUUID(), method: 'gpio', params: { output, value: Number(isOn) } };
        const gpio = { topic: meshTopic(site, ownName, 'cmd'), payload: JSON.stringify(call) };
        return send(`${ownName}:${output}`, commands?.[onOff(isOn)] ?? gpio);
      },
      async run(action) {
        if (action.kind === 'publish') send(JSON.stringify(action), { topic: action.topic, payload: action.payload });
      },
    },
    save: async () => {},
    clock,
    log,
  });
  engine.start(saved && { ...saved, samples: [] });
  engine.setRules();
  void engine.suspend('the disk cannot be written');
  return {
    current: () =>
      [...latest.values()].flatMap(({ message, atMs }) => (clock.monotonicMs() - atMs < CURRENT_MS ? message : [])),
    stop: () => engine.stop(),
  };
}
