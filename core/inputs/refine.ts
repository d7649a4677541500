import { convertUnit, type FieldRole, metricOf, type Observation } from '../protocol/index.ts';
import { guessesUnits, isThousandfold } from '../protocol/units/assumed.ts';
import { isBareBattery } from '../protocol/units/battery-scale.ts';
import type { InputRule, InputsConfig } from './config.ts';
import type { Access } from './declarations.ts';
import { leavesOf } from './fields.ts';
import { compilePattern } from './pattern.ts';
import { optionOf, own, transform } from './rule.ts';
import { unmatchedOptions } from './unmatched.ts';

const table = <T>(): Record<string, T> => Object.create(null);

/** Finds the first rule of the format `refine` for a topic. */
export function refinementFinder({ rules }: InputsConfig): (topic: string) => InputRule | undefined {
  const refinements = rules.filter(({ format }) => format === 'refine');
  const patterns = refinements.map(({ topic }) => compilePattern(topic));
  return (topic) => refinements.find((_, at) => patterns[at]?.test(topic));
}

/**
 * Applies a rule of the format `refine` to a decoder's result. Its options address the fields under the names, and in the units,
 * in which they would be stored; only `units` replaces the unit that the decoder assumed.
 */
export function refine(rule: InputRule, observation: Observation, access: Access): Observation {
  const { values = {}, units = {}, roles = {}, textNames = [], labels = {}, states = {} } = observation;
  const issues = [...(observation.issues ?? [])];
  const result = {
    values: table<unknown>(),
    units: table<string>(),
    roles: table<FieldRole>(),
    labels: table<string>(),
    states: table<string>(),
  };
  const sentTexts = new Set(textNames);
  const texts: string[] = [];
  const targets = Object.values(rule.rename);
  const leaves = leavesOf(values);
  for (const { source, value } of leaves) {
    const sent = own(units, source);
    const isConverted = sent !== undefined && typeof value === 'number' && optionOf(rule.units, source) === undefined;
    const converted = isConverted ? convertUnit(source, value, sent) : undefined;
    // A guess is not passed on as a stated unit. Only a safe one follows its field to a name that implies none.
    const isRenamed = metricOf(optionOf(rule.rename, source) ?? source) === undefined;
    const isKnown =
      !guessesUnits(observation.input) || (isRenamed && !isThousandfold(source) && !isBareBattery(source));
    const assumed = isKnown || converted !== undefined ? metricOf(source)?.symbol : undefined;
    const unit = converted === undefined ? (sent ?? assumed) : assumed;
    const [field] = transform(rule, '', { source, value: converted ?? value, unit }, issues);
    if (field === undefined) continue;
    const wanted = field.name ?? source;
    // If the rule renames another field to this field's name, this one gets `~2`, even in a message without the other.
    let name = targets.includes(source) && optionOf(rule.rename, source) === undefined ? `${source}~2` : wanted;
    for (let copy = 2; name in result.values; copy++) name = `${wanted}~${copy}`;
    const [role, label] = [own(roles, source), own(labels, source)];
    result.values[name] = field.value;
    if (field.unit) result.units[name] = field.unit;
    if (role !== undefined) result.roles[name] = role;
    if (label !== undefined) result.labels[name] = label;
    if (own(states, source) && field.value === value) result.states[name] = states[source] as string;
    if (sentTexts.has(source)) texts.push(name);
  }
  const names = leaves.map(({ source }) => source);
  issues.push(...unmatchedOptions(rule, names, Object.keys(result.values).length > 0, access));
  // Mark the result as coming from a rule, so that it is not cached as a decoding plan shared with devices that lack this rule.
  return { ...observation, ...result, textNames: texts, issues, input: 'rule' };
}
