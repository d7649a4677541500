import {
  fieldName,
  isHeaderKey,
  isObject,
  metricOf,
  parsePayload,
  parseValue,
  payloadText,
} from '../../../protocol/index.ts';
import type { RoutedMessage } from '../../decoder.ts';
import type { Report } from '../../fields.ts';
import { type Field, reportOf } from '../../fields.ts';
import { stateText } from './config.ts';
import { type Slot, slotsOf } from './declare.ts';
import type { Step } from './extract.ts';
import { extract } from './extract.ts';
import { setOffTimer } from './off-delay.ts';

const KEYS_MAX = 32;
/** Keys that describe a message or its sender, and hold no reading. */
const DESCRIPTIVE = /^(?:id|name|model|mac|unit|nodeName|nodeLocation)$/i;

/** Decodes a message on the topic `path`. Returns undefined if no discovery message has announced that topic. */
export function decodeAnnounced(message: RoutedMessage): Report[] | undefined {
  const { path: topic, payload, declared } = message;
  const slots = slotsOf(topic, declared).filter((slot) => slot !== false);
  if (slots.length === 0) return undefined;
  if (payload.byteLength === 0) return [];
  const text = payloadText(payload);
  const json = slots.some(({ steps }) => steps?.[0]?.[0] === 'value_json') ? parsePayload(payload) : undefined;
  if (slots.some(({ field }) => field))
    message.onUnreadKeys?.(
      unannouncedKeys(
        json,
        slots.map(({ steps }) => steps).filter((steps) => steps !== null),
      ),
    );
  const missed: Report[] = [];
  const reports = [...Map.groupBy(slots, ({ device }) => device)].flatMap(([device, readers]) => {
    const fields: Field[] = [];
    const report: Report = { device };
    for (const slot of readers) {
      const { steps, field, unit, quantity, role, label, offDelayMs } = slot;
      const raw = steps === null ? null : extract(steps, text, json);
      if (raw === undefined) continue;
      if (slot.isValidity && !(stateText(raw) === slot.states?.[1] && declared.get(`seen/${device}`))) continue;
      const value = raw === null || slot.isValidity ? null : typedValue(raw, slot);
      // Ignore an unrecognized payload for a sensor with an off delay. Such a sensor may be behind an RF bridge, which publishes the codes
      // of all its sensors on one topic, so the payload may be another sensor's code.
      if (value === undefined && offDelayMs !== undefined) continue;
      if (field === undefined) {
        if (typeof value === 'boolean') report.availability = availabilityOf(message, slot, value);
        continue;
      }
      const [first, isSole] = (quantity && declared.get<[string, boolean]>(`quantity/${quantity}/${device}`)) || [];
      const name = first === field && isSole ? (quantity as string) : field;
      // Give an id to a field that may get a metric's name. The id pins its stored name, so that a sensor added later cannot take
      // it.
      const id =
        first === field || offDelayMs !== undefined || (/^\w+$/.test(field) && metricOf(field)) ? field : undefined;
      // Keep a sensor's `on` or `off` as text; only binary sensors and switches are booleans.
      const isText =
        slot.type === 'text' || (typeof value === 'string' && typeof parseValue(value) === 'boolean') || undefined;
      fields.push({ source: field, name, id, label, value: value ?? null, unit, role, isText, states: slot.words });
      if (offDelayMs !== undefined && typeof value === 'boolean')
        missed.push(...setOffTimer(message, { device, field }, value ? offDelayMs : undefined));
      if (steps !== null && value !== undefined) continue;
      const reason =
        steps === null
          ? 'has an unsupported value_template; add a rule for its topic'
          : 'does not fit its discovery message';
      report.issues ??= [];
      report.issues.push({ field: fieldName(name), reason });
    }
    // Report availability only after a reading, so that it does not create a device whose state topics are not ingested.
    if (fields.length === 0) return report.availability && declared.get(`seen/${device}`) ? [report] : [];
    declared.set(`seen/${device}`, true);
    return reportOf({ ...report, meta: declared.get(`meta/${device}`) }, fields);
  });
  return [...reports, ...missed];
}

/** Converts a raw value to the entity's declared type; undefined if it does not fit. */
function typedValue(raw: unknown, { states, type }: Slot): unknown {
  if (typeof raw === 'object' || Number.isNaN(raw)) return undefined;
  if (states?.includes(stateText(raw))) return stateText(raw) === states[0];
  if (type === 'text') return String(raw);
  const value = parseValue(raw);
  if (value === null) return null;
  if (states !== undefined) return undefined;
  if (type !== 'number') return raw;
  // The entity is declared numeric, so digits with leading zeros are a number rather than an identifier.
  return typeof value === 'number' ? raw : /^0\d{1,14}$/.test(String(raw)) ? Number(raw) : undefined;
}

function availabilityOf({ path, recent }: RoutedMessage, slot: Slot, isOnline: boolean): Report['availability'] {
  const others = (recent.get<string[]>(slot.device) ?? []).filter((topic) => topic !== path);
  recent.set(slot.device, isOnline ? others : [...others, path]);
  return isOnline && !(slot.needsAll && others.length > 0) ? 'online' : 'offline';
}

/** The paths in a JSON payload that none of its topic's templates reads. */
function unannouncedKeys(json: unknown, templates: readonly (readonly Step[])[], depth = 1): string[] {
  if (!isObject(json) || templates.some((steps) => !['at', 'has'].includes(steps[depth]?.[0] ?? ''))) return [];
  const byKey = Map.groupBy(templates, (steps) => String(steps[depth]?.[1]));
  const keys = Object.keys(json).flatMap((key) => {
    const readers = byKey.get(key);
    if (readers !== undefined) return unannouncedKeys(json[key], readers, depth + 1).map((rest) => `${key}.${rest}`);
    return isHeaderKey(key) || DESCRIPTIVE.test(key) ? [] : key;
  });
  return keys.slice(0, KEYS_MAX).map(fieldName);
}
