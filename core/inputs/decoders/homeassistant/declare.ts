import type { Declarations } from '../../declarations.ts';
import { parseObject, type RoutedMessage } from '../../decoder.ts';
import { entitiesOf, type Reader } from './config.ts';

/*
 * An account's declarations. Each is small and written once, since a boiler announces hundreds of values on one topic.
 *   N/TOPIC                    the Nth reader of a topic, or false for a free slot
 *   config/PATH                the topics that a discovery message has readers on
 *   meta/DEVICE                the device's name and model
 *   quantity/QUANTITY/DEVICE   the device's first field of that quantity, and whether it is the only one
 *   node/FIELD/DEVICE          the first node to use that field, since object ids are unique only within a node
 */

export type Slot = Reader & { config: string };

export function slotsOf(topic: string, declared: Declarations): (Slot | false)[] {
  const slots: (Slot | false)[] = [];
  for (;;) {
    const slot = declared.get<Slot | false>(`${slots.length}/${topic}`);
    if (slot === undefined) return slots;
    slots.push(slot);
  }
}

/** Whether another decoder or a rule stores an entity's state, so that discovery must not. */
export type IsReadElsewhere = (topic: string, reader: Reader, deviceClass: string) => boolean;

/** Replaces the entities of an earlier message on this discovery topic. An empty message removes them. */
export function declareEntities({ key, path, payload, declared }: RoutedMessage, isTaken: IsReadElsewhere): void {
  const entities = payload.byteLength === 0 ? [] : entitiesOf(path, parseObject(payload), key);
  const readers = new Map<string, Slot[]>();
  const add = (topic: string, reader: Omit<Slot, 'config'>): void => {
    // The JSON round trip drops undefined values, so that the slot equals its replicated copy.
    const slot: Slot = JSON.parse(JSON.stringify({ ...reader, config: path }));
    const others = (readers.get(topic) ?? []).filter((other) => other.field || other.device !== slot.device);
    readers.set(topic, [...others, slot]);
  };
  for (const { topic, node = '', deviceClass, state, availability, meta } of entities) {
    if (isTaken(topic, state, deviceClass)) continue;
    const owner = `node/${state.field}/${state.device}`;
    if (declared.get(owner) === undefined) declared.set(owner, node);
    const field = state.field && (declared.get(owner) === node ? state.field : `${node}.${state.field}`);
    add(topic, { ...state, field });
    for (const [other, reader] of availability) if (reader.steps !== null) add(other, reader);
    if (meta !== undefined)
      declared.set(`meta/${state.device}`, { ...declared.get<object>(`meta/${state.device}`), ...meta });
    const sole = `quantity/${state.quantity}/${state.device}`;
    const [first, isSole] = declared.get<[string, boolean]>(sole) ?? [field, true];
    if (state.quantity) declared.set(sole, [first, isSole && first === field]);
  }
  for (const topic of new Set([...(declared.get<string[]>(`config/${path}`) ?? []), ...readers.keys()])) {
    const slots = slotsOf(topic, declared);
    const waiting = [...(readers.get(topic) ?? [])];
    const own = [...slots.keys()].filter((at) => (slots[at] as Slot).config === path);
    const free = [...slots.keys()].filter((at) => slots[at] === false);
    for (const at of own) declared.set(`${at}/${topic}`, waiting.shift() ?? false);
    for (const slot of waiting) declared.set(`${free.shift() ?? slots.push(slot) - 1}/${topic}`, slot);
  }
  declared.set(`config/${path}`, readers.size === 0 ? undefined : [...readers.keys()]);
}
