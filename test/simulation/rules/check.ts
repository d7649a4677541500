import type { Gateway } from './gateway.ts';
import type { Inbox, Topic } from './inbox.ts';
import { type Device, LIMIT_CEL, RULES, type Scenario } from './scenario.ts';

/** The truth about a device. */
export interface Model {
  /** Its present name. */
  name: string;
  /** The latest value that it has sent. */
  valueCel: number;
  isDark: boolean;
  /** How often it has become too warm. */
  warmings: number;
  /** When it first became too warm, and when it first missed its reports; infinite if it never has. */
  breachMs: number;
  outageMs: number;
  /** Set while a documented limit lets its switch differ from its latest value. */
  isSwitchExcused: boolean;
}

export interface Failure {
  text: string;
  device?: Device | undefined;
  inbox?: Inbox;
}

export interface Outcome {
  scenario: Scenario;
  models: Map<Device, Model>;
  alerts: [gateway: string, alerts: ReturnType<Gateway['alerts']>][];
  switches: Map<string, boolean>;
  inboxes: Inbox[];
}

const STATES = { warm: ['normal', 'too warm'], silent: ['reporting', 'silent'], noData: ['with data', 'without data'] };
const TOPICS = ['warm', 'silent', 'noData'] as const;

/** Compares the alerts, the switches and each recipient's last words with the devices. */
export function check({ scenario, models, alerts, switches, inboxes }: Outcome): Failure[] {
  const failures: Failure[] = [];
  const modelOf = (device: Device): Model => models.get(device)!;
  const truthOf = (topic: Topic, device: Device): boolean =>
    topic === 'warm'
      ? modelOf(device).valueCel > LIMIT_CEL
      : modelOf(device).isDark && (topic === 'noData' || !!scenario.silentMs);
  const stateOf = (topic: Topic, isAlarm: boolean) => STATES[topic][Number(isAlarm)];

  for (const [gateway, all] of alerts) {
    const active = all.filter(({ rule }) => rule !== RULES.again.name);
    const counted = all.filter(({ rule, isMissing }) => rule === RULES.again.name && !isMissing);
    for (const [device, { name, warmings }] of models)
      if (device.kind === 'cellar' && counted.some((each) => each.device === name) !== warmings >= 2)
        failures.push({ device, text: `window: ${name} has warmed ${warmings} times, but ${gateway} disagrees` });
    const open = new Map(
      active.map((each) => [
        `${each.isMissing ? 'noData' : each.rule === RULES.warm.name ? 'warm' : 'silent'} ${each.device}`,
        each.state,
      ]),
    );
    for (const topic of TOPICS)
      for (const [device, { name }] of models) {
        const [state, isAlarm] = [open.get(`${topic} ${name}`), truthOf(topic, device)];
        open.delete(`${topic} ${name}`);
        if (state !== (isAlarm ? 'firing' : undefined))
          failures.push({
            device,
            text: `alert: ${name} is ${stateOf(topic, isAlarm)}, but its alert on ${gateway} is ${state ?? 'absent'}`,
          });
      }
    for (const key of open.keys()) {
      const device = scenario.devices.find(({ name }) => key.endsWith(` ${name}`));
      failures.push({ device, text: `alert: ${gateway} has the alert "${key}", but no device has that name` });
    }
  }

  for (const { name, sensor: device } of scenario.plugs)
    if (switches.get(name) !== truthOf('warm', device) && !modelOf(device).isSwitchExcused)
      failures.push({
        device,
        text: `switch: ${name} is ${switches.get(name) ? 'on' : 'off'}, but ${device.name} is at ${modelOf(device).valueCel} °C`,
      });

  for (const inbox of inboxes) {
    const fail = (kind: string, text: string, device?: Device) =>
      failures.push({ inbox, device, text: `${kind}: ${inbox.name} ${text}` });
    for (const { atMs, text, named } of inbox.messages) {
      const places = new Set(inbox.sees.map(({ location }) => location));
      const hidden =
        named.find((device) => !inbox.sees.includes(device))?.name ??
        text.match(/Store \d+/g)?.find((each) => !places.has(each));
      if (hidden) fail('scope', `hears of ${hidden}: ${text}`);
      // A notice about the site itself, such as a lost quorum, is for everyone.
      if (named.length === 0 && !/Many alarms|\d+ devices|\d+ of \d+/.test(text)) continue;
      // Only an outage is large enough here for a general notice, so a warm device does not justify one.
      const isAffected = ({ breachMs, outageMs }: Model): boolean =>
        outageMs <= atMs || (breachMs <= atMs && !text.includes('Many alarms'));
      const warm = inbox.sees.find((device) => modelOf(device).breachMs < atMs && truthOf('warm', device));
      if (!inbox.sees.map(modelOf).some(isAffected))
        fail(
          'unaffected',
          `has no device concerned${warm ? `, and ${warm.name} is too warm` : ''}, but hears: ${text}`,
          warm,
        );
    }

    for (const topic of TOPICS) {
      const words = inbox.words[topic];
      const tallies = inbox.tallies.filter((each) => each.topic === topic);
      const room = new Map(tallies.map((tally) => [tally, tally.count]));
      const startMs = (device: Device) => modelOf(device)[topic === 'warm' ? 'breachMs' : 'outageMs'];
      // A device whose last word is wrong needs a place in a later count. Those that began last have the fewest counts to choose from.
      for (const device of inbox.covered(topic).toSorted((one, other) => startMs(other) - startMs(one) || 0)) {
        const [word, isAlarm] = [words.get(device), truthOf(topic, device)];
        if ((word?.isAlarm ?? false) === isAlarm) continue;
        // Allowance (design/alerts.md, No data): a `silent` rule takes precedence over "no data".
        if (topic === 'noData' && isAlarm && scenario.silentMs) continue;
        const tally = tallies.findLast(
          (each) =>
            each.isAlarm === isAlarm &&
            each.at > (word?.at ?? -1) &&
            room.get(each)! > 0 &&
            (!isAlarm || inbox.messages[each.at]!.atMs >= startMs(device)) &&
            each.among.includes(device),
        );
        const heard = word ? `last heard that it is ${stateOf(topic, word.isAlarm)}` : 'got no message that covers it';
        if (tally) room.set(tally, room.get(tally)! - 1);
        else fail('last word', `${heard}, but ${modelOf(device).name} is ${stateOf(topic, isAlarm)}`, device);
      }
      // Each device in a count is still in that state, or has had a later word.
      for (const { at, isAlarm, count, among } of tallies) {
        const mayBeMeant = (device: Device): boolean =>
          truthOf(topic, device) === isAlarm || (words.get(device)?.at ?? -1) > at;
        const later = tallies.filter(
          (each) => each.at > at && each.isAlarm !== isAlarm && each.among.some((device) => among.includes(device)),
        );
        const most = later.reduce((sum, each) => sum + each.count, among.filter(mayBeMeant).length);
        if (count > most)
          fail(
            'count',
            `still counts ${count} unnamed devices as ${stateOf(topic, isAlarm)}, not ${most}: ${inbox.messages[at]!.text}`,
          );
      }
    }
  }
  return failures;
}
