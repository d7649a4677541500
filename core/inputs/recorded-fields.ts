import { withBudget } from '../protocol/payload/budget.ts';
import { inputsSchema } from './config.ts';
import { type InfluxSeries, type SeriesTarget, VALUE_FIELD } from './data-files/influx-series.ts';
import { Access, Declarations, volatileStore } from './declarations.ts';
import { descriptorOf } from './decoders/index.ts';
import { createInputRouter, type InputRouter } from './router.ts';

const PARTS_MAX = 6;
let routeOf: InputRouter | undefined;

/**
 * Names a series that Telegraf recorded from MQTT as Lattice names that value when the device reports. It has the topic's decoder read a
 * message with only this value. Undefined if no decoder knows the topic or the field.
 */
export function liveTarget({ tags, field }: InfluxSeries, value = 1): SeriesTarget | undefined {
  routeOf ??= createInputRouter(inputsSchema.parse({}));
  const topic = tags.get('topic') ?? '';
  const route = routeOf(topic);
  if (route === undefined || route.input === 'rule' || route.input === 'influxdb') return undefined;
  const { input, key, captures } = route;
  const decode = (path: string[]) => {
    const payload = Buffer.from(JSON.stringify(path.reduceRight<unknown>((inner, name) => ({ [name]: inner }), value)));
    const declared = new Declarations(new Access(volatileStore(), { receivedMs: 0 }, false), input);
    const message = {
      topic,
      key,
      captures,
      path: captures['path'] ?? '',
      payload,
      receivedMs: 0,
      declared,
      recent: declared,
    };
    try {
      const reports = withBudget(topic.length + payload.length, () => descriptorOf(input).decode(message));
      return reports.flatMap(({ device, fields = [] }) => fields.map((each) => ({ ...each, device })));
    } catch {
      return [];
    }
  };
  const found = (VALUE_FIELD.test(field) ? [[]] : nestings(field.split('_')))
    .flatMap(decode)
    .filter((each) => each.value === value);
  // Without a known quantity, an underscore ends a level only after a name in capitals, since keys in snake case have their own.
  const best =
    found.find(({ name }) => name !== undefined) ?? (/^[A-Z]/.test(field) ? found[1] : undefined) ?? found[0];
  if (best === undefined) return undefined;
  const { device, source, name: metric = source, unit = '' } = best;
  return { device, metric, unit, source, isAttribute: false };
}

/** Telegraf joins nested keys with underscores. Returns each path that it may have joined: the flat key, then that with one level. */
function nestings(parts: string[]): string[][] {
  const flat = [parts.join('_')];
  if (parts.length > PARTS_MAX) return [flat];
  const nested = parts
    .slice(1)
    .flatMap((_, at) => nestings(parts.slice(at + 1)).map((rest) => [parts.slice(0, at + 1).join('_'), ...rest]));
  return [flat, ...nested];
}
