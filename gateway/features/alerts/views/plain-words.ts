import { oneLine } from '../../../../core/command/output.ts';
import { type AlertNotification, metricLabel, stateWord, storedName } from '../../../../core/protocol/index.ts';
import { plainReason } from '../../../../core/protocol/wording/released-sentences.ts';
import {
  amountIn,
  asWritten,
  conditionText,
  displayUnit,
  markedUnit,
  stateIndex,
  type UnitSystem,
  type Wording,
} from '../../../../core/units/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import {
  type Input,
  isAboutSites,
  own,
  parseCondition,
  readsField,
  metricLabel as storedLabel,
  type Threshold,
  unitOf,
} from '../core/index.ts';
import type { Directory } from '../state/directory.ts';

/*
 * An alert's summary is stored and published with raw values: the stored units, and `true` or `false`. This module rewords it each time it
 * is sent or shown to a person, so that it can use that person's units, and also works on old events and on the summaries of older
 * gateways. Unrecognized phrases are left unchanged.
 */

export type Naming = Pick<Directory, 'labelOf' | 'entryOf'>;

const NUMBER = '-?\\d+(?:\\.\\d+)?';
/** Where a summary has a device's name. */
const DEVICE = /(?<=^|[:,] | of |such as )[\w.-]+?(?=[:,;]|\. |$| \(| (?:has|is|was) )/g;
const literal = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

export function deviceLabel(device: string, { labelOf, entryOf }: Naming): string {
  return oneLine(labelOf(device)?.label || entryOf(device)?.meta?.name || device, 100);
}

/** Rewords a notification's summary and condition: labels for device names, words such as "open" for booleans, and values in `units`. */
export function plainWords(sent: AlertNotification, naming: Naming, units: UnitSystem): { text: string; when: string } {
  const { devices, label, location, summary } = sent;
  const when =
    conditionText(sent.when, (subject) => {
      const [metric, entries] = [subject.replace(/^any /, ''), devices.map((device) => naming.entryOf(device))];
      const [first = wordingOf(metric, undefined, units), ...others] =
        metric === subject ? entries.map((entry) => wordingOf(metric, entry, units)) : [];
      const isShared = others.every((other) => JSON.stringify(other) === JSON.stringify(first));
      return isShared ? first : wordingOf(metric, undefined, units);
    }) ?? asWritten(sent.when, units);
  // Leaves these summaries unchanged, since they contain text that a user wrote: an acknowledgement's comment, or a label.
  if (sent.ack || isAboutSites(sent.when)) return { text: summary, when };
  if (sent.when === 'automation fault') {
    const text = plainReason(summary, (device, metric) => {
      const entry = naming.entryOf(device);
      return entry && { name: deviceLabel(device, naming), label: wordingOf(metric, entry, units).label };
    });
    return { text, when };
  }
  const head = label && summary.startsWith(label) ? label : '';
  const { inputs = [], checks } = thresholdOf(sent.when) ?? {};
  let text = summary.slice(head.length);
  if (location && `${head} `.includes(`${location} `)) text = text.replace(` (${location})`, '');
  // Removes the condition from the text, since the summary already states each breached limit.
  if (sent.state === 'firing' && checks?.every(({ limit }) => limit !== undefined))
    text = text.replace(` (${sent.when})`, '');
  for (const input of inputs) {
    for (const device of input.device ? [input.device] : devices)
      text = withValues(text, input, naming.entryOf(device), units);
  }
  const named = [...devices, ...inputs.map(({ device }) => device)];
  const ended =
    when.split(' is ').length === 2
      ? when.replace(/ is (not )?/, (_, not) => (not ? ' is again ' : ' is no longer '))
      : `no longer the case: ${when}`;
  text = text
    .replace(new RegExp(`(no longer )?${literal(sent.when)}`), (_, isOver) => (isOver ? ended : when))
    .replace(`${when} held`, (held) => (when.startsWith(sent.when) ? held : when.replaceAll(' is ', ' was ')))
    .replace(/the battery is low \(Battery is ([\d.]+) %\)/, 'battery $1%')
    .replace(/(?<=no longer low) \(Battery\)/, '')
    .replace(DEVICE, (word) => (named.includes(word) ? deviceLabel(word, naming) : word));
  return { text: head + text, when };
}

function thresholdOf(when: string): Threshold | undefined {
  try {
    const condition = parseCondition(when);
    return condition.kind === 'threshold' ? condition : undefined;
  } catch {
    // The `when` of a notice about the whole site is not a condition, and does not parse.
    return undefined;
  }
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

/**
 * Rewrites an input's values in a summary for display. Converts the numbers in "Temperature is 9 °C, above 8 °C" to `units`, and replaces
 * the boolean in "Contact is false" with a word such as "open". core/wording.ts produces the phrases that this matches.
 */
function withValues(summary: string, input: Input, entry: DeviceEntry | undefined, units: UnitSystem): string {
  const fields = input.isQuantity ? Object.keys(entry?.metrics ?? {}) : [storedName(input.metric, entry?.metrics)];
  return fields.reduce((text, metric) => {
    const subject = storedLabel(metric, entry) + (input.device ? ` of ${input.device}` : '');
    if (!text.includes(subject) || !readsField(input, metric, entry)) return text;
    const { words, unit: fieldUnit } = wordingOf(metric, entry, units);
    const symbol = unitOf(input, metric, entry);
    // A quantity, as in `any temperature`, is compared in its standard unit, which may differ from the field's unit.
    const unit = symbol === unitOf(undefined, metric, entry) ? fieldUnit : displayUnit(units, input.metric);
    const value = `(${NUMBER}|true|false)${literal(symbol && ` ${symbol}`)}(?=$|[,;)]|\\.(?!\\d)| \\()`;
    const phrase = `(?<=[:;,.] |\\()${literal(subject)} (is back at|is|reached) ${value}(?:(, [a-z ]+ )${value})?`;
    const shown = (raw: string): string =>
      words?.[stateIndex(raw)] ?? (symbol && Number.isFinite(+raw) ? amountIn(unit, +raw) : raw);
    return text.replace(
      new RegExp(phrase, 'g'),
      (_, verb, seen, relation, limit) =>
        `${subject} ${words ? 'is' : verb} ${shown(seen)}${relation && !words ? relation + shown(limit) : ''}`,
    );
  }, summary);
}
