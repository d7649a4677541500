import { converterOf, type DeviceMeta, metricOf, READING_LIMITS, type Values } from '../../protocol/index.ts';
import type { MetricDefinition, MetricDefinitions } from './types.d.ts';

interface Rule {
  type: 'number' | 'boolean' | 'string' | 'event';
  convert: ((value: number) => number | undefined) | undefined;
  /** 10 to the power of the decimals. */
  scale: number | undefined;
}

/** A definition's metrics, prepared once for all of its devices. */
export class DeclaredMetrics {
  /** What the site needs to know, for the device's `meta` message. */
  readonly description: NonNullable<DeviceMeta['metrics']> = {};
  readonly #rules = new Map<string, Rule>();

  constructor(metrics: MetricDefinitions) {
    for (const [name, metric] of Object.entries(metrics)) {
      const { unit, kind, label } = metric;
      this.#rules.set(name, ruleOf(name, metric));
      const told = { unit: metricOf(name) ? undefined : unit, kind: kind === 'text' ? undefined : kind, label };
      if (told.unit ?? told.kind ?? told.label) this.description[name] = told;
    }
  }

  get names(): Iterable<string> {
    return this.#rules.keys();
  }

  typeOf(name: string): Rule['type'] | undefined {
    return this.#rules.get(name)?.type;
  }

  /** The reading of one event. Throws a plain Error if it contradicts the definition. */
  eventOf(name: string, value: unknown): Values {
    if (this.typeOf(name) !== 'event')
      throw new Error(`emit() needs a metric with kind: 'event', which "${name}" is not`);
    const isText = typeof value === 'string' && value !== '' && value.length <= READING_LIMITS.textLengthMax;
    if (isText || typeof value === 'boolean' || Number.isFinite(value)) return this.check({ [name]: value });
    throw new Error(
      `emit() needs a number, a boolean or a text of 1 to ${READING_LIMITS.textLengthMax} characters for ${name}`,
    );
  }

  /** Returns what `read` returned, in the standard units and rounded. Throws a plain Error if it contradicts the definition. */
  check(given: unknown): Record<string, Values[string]> {
    if (typeof given !== 'object' || given === null || Array.isArray(given))
      throw new Error('read() must return an object, such as { temperature: 21.5 }');
    const values: Record<string, Values[string]> = {};
    for (const name in given) {
      const value = (given as Record<string, unknown>)[name];
      const rule = this.#rules.get(name);
      if (rule === undefined) throw new Error(`read() returned "${name}", which is not in metrics`);
      if (value === undefined) continue;
      const isEvent = rule.type === 'event' && ['number', 'boolean', 'string'].includes(typeof value);
      if (value !== null && typeof value !== rule.type && !isEvent) {
        const forText = Number.isNaN(Number(value)) ? " Give it kind: 'text'" : ' Return a number, and set decimals';
        const advice = { boolean: " Give it kind: 'state'", string: forText }[typeof value as string];
        throw new Error(
          `read() returned ${name} as ${typeof value}, but it is declared as ${rule.type}.${advice ?? ''}`,
        );
      }
      if (typeof value === 'string' && value.length > READING_LIMITS.textLengthMax)
        throw new Error(`read() returned more than ${READING_LIMITS.textLengthMax} characters for ${name}`);
      values[name] = typeof value === 'number' ? numberOf(value, rule) : (value as Values[string]);
    }
    return values;
  }
}

function ruleOf(name: string, { unit, kind, decimals }: MetricDefinition): Rule {
  return {
    type: kind === 'state' ? 'boolean' : kind === 'text' ? 'string' : kind === 'event' ? kind : 'number',
    convert: unit === undefined ? undefined : converterOf(name, unit),
    scale: decimals === undefined ? undefined : 10 ** decimals,
  };
}

/** Rounds first, since `decimals` refers to the declared unit. */
function numberOf(value: number, { convert, scale }: Rule): number | null {
  const rounded = scale === undefined ? value : Math.round(value * scale) / scale;
  if (!Number.isFinite(rounded)) return null;
  return convert === undefined ? rounded : (convert(rounded) ?? null);
}
