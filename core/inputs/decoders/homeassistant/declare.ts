import { fnv1a, spend } from '../../../protocol/index.ts';
import type { Declarations } from '../../declarations.ts';
import { parseObject, type RoutedMessage } from '../../decoder.ts';
import { entitiesOf, type Reader } from './config.ts';

/*
 * An account's declarations. Each is small and written once, since a boiler announces hundreds of values on one topic.
 *   N/TOPIC                    the Nth reader of a topic, or false for a free slot
 *   config/PATH                the topics that a discovery message has readers on, and last their slots
 *   meta/DEVICE                the device's name and model
 *   quantity/QUANTITY/DEVICE   the device's first field of that quantity, and whether it is the only one
 *   node/FIELD/DEVICE          the first node to use that field, since object ids are unique only within a node
 *   unique/ID/DEVICE           the first node of an entity, since Z-Wave JS UI's node is a name that its user can change
 */

const PROBES_PER_SLOT = 16;
const lettersOf = (name = ''): string => name.toLowerCase().replace(/[^a-z\d]/g, '');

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
    const json = JSON.stringify({ ...reader, config: path });
    spend(json.length, 'entities');
    const slots = readers.getOrInsert(topic, []);
    // Drops the previous entry if it only reads availability (it has no `field`). All entities of a discovery message belong to one device,
    // so one such entry per topic is enough.
    if (!slots.at(-1)?.field) slots.pop();
    slots.push(JSON.parse(json));
  };
  for (const { topic, node: given = '', uniqueId, deviceClass, state, availability, validity, meta } of entities) {
    if (isTaken(topic, state, deviceClass)) continue;
    // A node that is part of either id cannot change without it.
    const unique = uniqueId && !`${uniqueId} ${state.device}`.includes(given) && `unique/${uniqueId}/${state.device}`;
    const original = (unique && declared.get<string>(unique)) || given;
    if (unique) declared.set(unique, original);
    // Two announced nodes that share an id stay apart, unless this one is the device's name, and so its new one.
    const isDuplicate =
      original !== given &&
      declared.get(`config/${path.split('/').with(1, original).join('/')}`) !== undefined &&
      lettersOf(given) !== lettersOf(meta?.name);
    const node = isDuplicate ? given : original;
    const owner = `node/${state.field}/${state.device}`;
    if (declared.get(owner) === undefined) declared.set(owner, node);
    const field = state.field && (declared.get(owner) === node ? state.field : `${node}.${state.field}`);
    add(topic, { ...state, field });
    for (const [other, reader] of availability) if (reader.steps !== null) add(other, reader);
    // Only a measurement, since a state may not be sent again when its entity is back.
    for (const [other, { steps, states }] of state.unit === undefined ? [] : validity)
      if (steps !== null) add(other, { ...state, field, steps, states, isValidity: true });
    if (meta !== undefined)
      declared.set(`meta/${state.device}`, { ...declared.get<object>(`meta/${state.device}`), ...meta });
    const sole = `quantity/${state.quantity}/${state.device}`;
    const [first, isSole] = declared.get<[string, boolean]>(sole) ?? [field, true];
    if (state.quantity) declared.set(sole, [first, isSole && first === field]);
  }
  replaceSlots(path, readers, declared);
}

/**
 * Replaces the readers that the discovery message at `path` declared, each stored in a numbered slot of its topic. The slot numbers are
 * saved under `config/PATH` to avoid a scan, since an availability topic that many devices share may have hundreds of slots. A
 * saved list without slot numbers still needs that scan.
 */
function replaceSlots(path: string, readers: Map<string, Slot[]>, declared: Declarations): void {
  const before = declared.get<(string | number[][])[]>(`config/${path}`) ?? [];
  const noted = before.find((each) => typeof each !== 'string');
  const kept = new Map<string, number[]>();
  for (const [nth, topic] of before.filter((each) => typeof each === 'string').entries()) {
    const isOwn = (at: number): boolean => declared.get<Slot>(`${at}/${topic}`)?.config === path;
    const own = (noted?.[nth] ?? [...slotsOf(topic, declared).keys()]).filter(isOwn);
    for (const at of own.splice(readers.get(topic)?.length ?? 0)) declared.set(`${at}/${topic}`, false);
    kept.set(topic, own);
  }
  const places = [...readers].map(([topic, { length }]) => {
    const own = kept.get(topic) ?? [];
    return own.length === length ? own : [...own, ...freeSlots(topic, length - own.length, fnv1a(path), declared)];
  });
  // Saves the config's list of slots before the slots, so that a store that fills up midway leaves no slot that no config lists.
  declared.set(`config/${path}`, readers.size === 0 ? undefined : [...readers.keys(), places]);
  for (const [nth, [topic, slots]] of [...readers].entries())
    for (const [at, slot] of slots.entries()) declared.set(`${places[nth]?.[at]}/${topic}`, slot);
}

/**
 * Picks `count` unused slot numbers for a topic's readers. It reuses freed slots near `start`, and appends the rest after the topic's last
 * slot, which an exponential search finds.
 */
function freeSlots(topic: string, count: number, start: number, declared: Declarations): number[] {
  let end = 0;
  for (let step = 1; step >= 1;) {
    if (declared.get(`${end + step - 1}/${topic}`) === undefined) step /= 2;
    else [end, step] = [end + step, 2 * step];
  }
  const near = Array.from({ length: Math.min(end, PROBES_PER_SLOT * count) }, (_, nth) => (start + nth) % end);
  const free = near.filter((at) => declared.get(`${at}/${topic}`) === false).sort((a, b) => a - b);
  return Array.from({ length: count }, (_, nth) => free[nth] ?? end++);
}
