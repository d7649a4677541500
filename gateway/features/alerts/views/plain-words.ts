import { oneLine } from '../../../../core/base/command/output.ts';
import { metricLabel, stateWord } from '../../../../core/protocol/index.ts';
import {
  amountIn,
  asWritten,
  conditionText,
  displayUnit,
  markedUnit,
  stateIndex,
  type UnitSystem,
  type Wording,
} from '../../../../core/protocol/units/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { amount, type Notification, own, sentenceOf, unitOf, type Value, type Words } from '../core/index.ts';
import type { Directory } from '../state/directory.ts';

export type Naming = Pick<Directory, 'labelOf' | 'entryOf'> & Partial<Pick<Directory, 'factsOf' | 'windowOf'>>;

export function deviceLabel(device: string, { labelOf, entryOf }: Naming): string {
  return oneLine(labelOf(device)?.label || entryOf(device)?.meta?.name || device, 100);
}

/** A notification and its condition for a person: labels for device names, words such as "open" for booleans, and values in `units`. */
export function plainWords(
  sent: Notification,
  naming: Naming,
  units: UnitSystem,
  list?: string,
): { text: string; when: string } {
  const words = { ...wordsOf(sent, naming, units), list };
  return { text: sentenceOf(sent, sent.facts, words) ?? sent.summary, when: words.condition('holds') };
}

function wordsOf(sent: Notification, naming: Naming, units: UnitSystem): Required<Omit<Words, 'list'>> {
  const when = sent.facts.when ?? sent.when;
  const condition = (withVerb?: Parameters<typeof conditionText>[2]): string | undefined =>
    conditionText(when, (subject) => sharedWording(subject, sent.devices, naming, units), withVerb);
  const holds = condition() ?? asWritten(when, units);
  const entryOf = (of: Value): DeviceEntry | undefined => naming.entryOf(of.device ?? sent.facts.device ?? sent.device);
  const stored = (device: string) => (device === sent.device && sent.label ? sent : naming.labelOf(device));
  const name = (device: string): string => stored(device)?.label || deviceLabel(device, naming);
  return {
    isPlain: true,
    name,
    title(device) {
      const location = stored(device)?.location;
      return !location || `${name(device)} `.includes(`${location} `) ? name(device) : `${name(device)} (${location})`;
    },
    condition(tense) {
      if (tense === 'holds') return holds;
      if (tense === 'held') return condition((relation) => `was ${relation}`) ?? `${holds} held`;
      const ended = condition((relation) => (relation === 'not' ? 'is again' : `is no longer ${relation}`));
      return ended && !/ (?:and|or) /.test(sent.when) ? ended : `no longer the case: ${holds}`;
    },
    lookup(device, metric) {
      const entry = naming.entryOf(device);
      return entry && { name: deviceLabel(device, naming), label: wordingOf(metric, entry, units).label };
    },
    state: (of) =>
      of.isWindow ? undefined : wordingOf(of.metric, entryOf(of), units).words?.[stateIndex(String(of.value))],
    amount(of, value) {
      const [{ metric, unit, quantity }, entry] = [of, entryOf(of)];
      // A quantity, as in `any temperature`, is compared in its standard unit, which may differ from the field's unit.
      const isOwnUnit = unit === unitOf(undefined, metric, entry) + (of.per ?? '');
      const shown = isOwnUnit ? wordingOf(metric, entry, units).unit : quantity && displayUnit(units, quantity);
      if (!shown || !unit || typeof value !== 'number') return amount(value, unit);
      return of.per === undefined ? amountIn(shown, value) : amountIn(shown.difference, value) + of.per;
    },
  };
}

/** The wording of a condition's subject on these devices, or a generic one if they differ. */
function sharedWording(subject: string, devices: string[], naming: Naming, units: UnitSystem): Wording {
  const metric = subject.replace(/^any /, '');
  const generic = wordingOf(metric, undefined, units);
  const [first = generic, ...others] =
    metric === subject ? devices.map((device) => wordingOf(metric, naming.entryOf(device), units)) : [];
  return others.every((other) => JSON.stringify(other) === JSON.stringify(first)) ? first : generic;
}

function wordingOf(metric: string, entry: DeviceEntry | undefined, units: UnitSystem): Wording {
  const states = own(entry?.states, metric);
  const isState = states !== undefined || typeof own(entry?.metrics, metric) === 'boolean';
  return {
    label: own(entry?.settings, metric)?.label ?? metricLabel(metric),
    unit: displayUnit(units, metric, markedUnit(metric, entry)),
    words: isState ? [false, true].map((isOn) => stateWord(metric, isOn, states)) : undefined,
  };
}
