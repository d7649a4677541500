import { Cache } from '../base/structures/index.ts';
import { MESH_ROOT } from '../protocol/index.ts';
import type { InputRule, InputsConfig } from './config.ts';
import type { Captures } from './decoder.ts';
import { type Convention, DECODERS } from './decoders/index.ts';
import { parseInfluxTopic } from './decoders/influxdb/topic.ts';
import { compilePattern, fillTemplate } from './pattern.ts';

/**
 * `key` selects the shard: the device's name as far as the topic has it, or a hub's base topic. `fallback` is the rule for a message in which
 * the decoder finds nothing.
 */
export type InputRoute = { key: string; captures: Captures } & (
  | { input: Convention | 'influxdb'; fallback?: InputRoute }
  | { input: 'rule'; rule: InputRule }
);
export type InputRouter = (topic: string) => InputRoute | undefined;

/** The cache is cleared at this size. */
const CACHED_TOPICS_MAX = 10_000;
const CACHED_LENGTH_MAX = 512;
/** Decoders match these after any first level, so they may be another program's topics. */
const LOOSE_PATHS = /^(?:status(?:$|\/)|online$|(?:sensor|switch|light)\/[^/]+$)/;

/**
 * Finds the rule or built-in decoder for a topic. Brokers journal exactly the topics that have one, and gateways decode them with
 * it.
 */
export function createInputRouter(config: InputsConfig): InputRouter {
  const rules = config.rules
    .filter(({ format }) => format !== 'refine')
    .map((rule) => ({ rule, pattern: compilePattern(rule.topic) }));
  const decoders = DECODERS.filter(({ name }) => !config.disabled.includes(name));
  const aliases = Object.entries(config.aliases);
  const cache = new Cache<string, InputRoute | null>(CACHED_TOPICS_MAX);

  function find(topic: string, from = 0): InputRoute | null {
    if (topic.startsWith('$') || topic.startsWith(`${MESH_ROOT}/`)) return null;
    const written = parseInfluxTopic(topic)?.device;
    for (const [at, { rule, pattern }] of rules.entries()) {
      if (at < from) continue;
      // A wide rule, such as `{device}/#`, is meant for the user's own topics.
      if (written !== undefined && !rule.topic.startsWith('lattice/v1/')) continue;
      const match = pattern.exec(topic);
      if (match === null) continue;
      if (rule.format === 'ignore') return null;
      const captures: Captures = match.groups ?? Object.create(null);
      const route: InputRoute = {
        input: 'rule',
        rule,
        captures,
        key: fillTemplate(rule.device, (name) => captures[name] ?? name),
      };
      const other = rule.yields && find(topic, at + 1);
      if (!other || other.input === 'rule') return route;
      return LOOSE_PATHS.test(other.captures['path'] ?? '') ? { ...other, fallback: route } : other;
    }
    if (written !== undefined) return { input: 'influxdb', captures: {}, key: written };
    const [custom, base] = aliases.find(([prefix]) => topic.startsWith(`${prefix}/`)) ?? ['', ''];
    const standard = base + topic.slice(custom.length);
    for (const { name: input, topics } of decoders) {
      for (const pattern of topics) {
        const captures = pattern.exec(standard)?.groups;
        if (captures !== undefined) return { input, captures, key: captures['key'] ?? (custom || input) };
      }
    }
    return null;
  }

  return (topic) => {
    let route = cache.get(topic);
    if (route === undefined) {
      route = find(topic);
      if (topic.length <= CACHED_LENGTH_MAX) cache.set(topic, route);
    }
    return route ?? undefined;
  };
}
