import { randomUUID } from 'node:crypto';
import type { Logger } from 'pino';
import type { Clock } from '../../../core/base/time/index.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import { type Message, onOff } from './core/rule.ts';
import { Engine, type Saved } from './engine.ts';
import { Outages } from './outages.ts';

/** A command expires after this long. The engine repeats an unconfirmed command every minute, so an older one is obsolete. */
const CURRENT_MS = 90_000;

export interface SafeStatesOptions {
  site: string;
  clock: Clock;
  log: Logger;
  send: (message: Message) => void;
}

/**
 * Commands the saved automations' switches to their configured safe states. It runs the automation engine in its suspended mode, which
 * needs no readings, peers or writable disk.
 */
export function holdSafeStates(
  saved: Saved | undefined,
  options: SafeStatesOptions,
): { current(): Message[]; stop(): Promise<void> } {
  const { site, clock, log } = options;
  const latest = new Map<string, { message: Message; atMs: number }>();
  /** By rule name: the messages that its latest enter or leave actions published. They are kept for clients that subscribe later. */
  const actions = new Map<string, { isEntered: boolean; messages: Message[] }>();
  const send = (key: string, message: Message): undefined => {
    latest.delete(key);
    latest.set(key, { message, atMs: clock.monotonicMs() });
    options.send(message);
  };
  const engine = new Engine({
    gateway: '',
    timeZone: saved?.timeZone ?? 'UTC',
    isTimeKnown: () => saved?.timeZone !== undefined && !saved.isTimeDoubted && clock.wallMs() >= saved.wallMs,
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
      async run(action, { rule, isEntered }) {
        if (action.kind !== 'publish') return;
        const message = { topic: action.topic, payload: action.payload };
        // A message without a rule is part of a switch's command.
        if (rule === undefined) return send(JSON.stringify(message), message);
        const [before, once] = [actions.get(rule.name), { ...message, isOnce: true }];
        actions.set(rule.name, {
          isEntered,
          messages: before?.isEntered === isEntered ? [...before.messages, once] : [once],
        });
        options.send(once);
      },
    },
    save: async () => {},
    clock,
    log,
  });
  engine.start(saved && { ...saved, samples: [] });
  engine.setRules();
  void engine.suspend('diskFailed');
  return {
    current: () => [
      ...[...latest.values()].flatMap(({ message, atMs }) => (clock.monotonicMs() - atMs < CURRENT_MS ? message : [])),
      ...[...actions.values()].flatMap(({ messages }) => messages),
    ],
    stop: () => engine.stop(),
  };
}
