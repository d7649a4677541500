import { hash } from 'node:crypto';
import type { FastifyRequest } from 'fastify';
import { seesSite } from '../../../core/auth/index.ts';
import { LatticeError, phrase } from '../../../core/base/errors/index.ts';
import type { ChangedRow, ChangeList } from '../../../core/clients/store-client/index.ts';
import { ALL_TIME, timeMsOf } from '../../../core/history/index.ts';
import { CONSUMERS, type ConsumerEvent } from '../../../core/operations/consumers.ts';
import { matchesWhere, parseTerm } from '../../../core/protocol/devices/selector.ts';
import { matchesPattern } from '../../../core/protocol/index.ts';
import { actorOf, type Route, router } from '../../api/index.ts';
import type { Edit } from '../../edits/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';
import { CONSUMER_RECORDS, decodePosition, encodePosition, namesOf } from './position.ts';
import { Readers } from './readers.ts';
import { type Block, someOf } from './round.ts';

const CONSUMERS_MAX = { site: 100, account: 20 };
const QUICK = { timeoutMs: 2_000 };
const LOCAL = { consistency: 'serializable' } as const;

const NEEDS = ['broker', 'collections', 'connected', 'devices', 'fleet', 'owns', 'settings'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Named consumers, which get every stored reading. See docs/design/consumers.md. */
export const consumers = defineFeature({
  name: 'consumers',
  needs: NEEDS,
  start(site) {
    const readers = new Readers(site);
    return {
      routes: (app) => serve(router(app), site, readers),
      observe: (batch, from, to) => readers.observe(batch, from, to),
      stop: () => readers.stop(),
    };
  },
});

const mayUse = ({ identity }: FastifyRequest, { owner }: { owner: string }): boolean =>
  identity?.role === 'operator' || identity?.username === owner;

/** Throws USAGE or OPERATOR_REQUIRED. */
function usable<T extends { owner: string }>(request: FastifyRequest, name: string, record: T | undefined): T {
  if (record === undefined) throw new LatticeError('USAGE', `There is no consumer named ${name}.`);
  if (mayUse(request, record)) return record;
  throw new LatticeError('OPERATOR_REQUIRED', `The consumer ${name} belongs to another account.`);
}

function serve(route: Route, site: Given, readers: Readers): void {
  const { clock, config, devices, fleet, settings } = site;
  const records = site.collections.of(CONSUMER_RECORDS);

  route(CONSUMERS.list, async (_input, request) => {
    const own = [...(await records.read(QUICK).catch(() => records.read(LOCAL))).records].filter(([, one]) =>
      mayUse(request, one),
    );
    const lagMsOf = async (position: string, createdAtMs: number): Promise<number> => {
      const { cursors } = decodePosition(position);
      const lists = await readers.stores.ask<ChangeList>({ action: 'list', cursors, fromKey: '', limit: 0 });
      const times = [...lists.values()].flatMap(({ isKnown, sinceMs }) => (isKnown ? (sinceMs ?? Infinity) : []));
      return Math.max(0, Math.round(clock.wallMs() - (times.length > 0 ? Math.min(...times) : createdAtMs)));
    };
    return Promise.all(
      own.map(async ([name, { owner, position, createdAtMs, committedAtMs }]) => {
        const lagMs = await lagMsOf(position, createdAtMs).catch(() => undefined);
        return { name, owner, committedAtMs, lagMs };
      }),
    );
  });

  route(CONSUMERS.open, async ({ params: { name }, body: { from }, user }, request) => {
    void readers.stores;
    // Without a quorum, a consumer resumes at the last commit that this gateway knows.
    const found = await records.get(name, QUICK).catch(() => records.get(name, LOCAL));
    if (found !== undefined) return { position: usable(request, name, found).position };
    const nowMs = Math.floor(clock.wallMs());
    const given = from === undefined ? from : timeMsOf(phrase`from`, from, settings.current.timeZone, nowMs);
    const act = { act: CONSUMERS.open.audit, details: { name, ...actorOf(request) } };
    const { position } = await records.change(name, act, async (known, draft) => {
      if (known !== undefined) return usable(request, name, known);
      const all = [...(await draft.all()).values()];
      const own = request.identity?.role === 'operator' ? [] : all.filter(({ owner }) => owner === user);
      if (all.length >= CONSUMERS_MAX.site || own.length >= CONSUMERS_MAX.account) {
        const detail = `A site can have ${CONSUMERS_MAX.site} consumers, and a reader ${CONSUMERS_MAX.account}.`;
        throw new LatticeError('USAGE', detail, { remedy: 'Remove one with `lattice consumer remove`.' });
      }
      const edit = fleet.edits.edits.findLast(({ id }) => fleet.edits.statusOf(id).state !== 'running')?.id ?? '';
      const start = { fromMs: given ?? ALL_TIME.fromMs, keptFromMs: given, cursors: {}, sent: [], edit };
      return { owner: user, position: encodePosition(start), createdAtMs: nowMs };
    });
    return { position };
  });

  route(CONSUMERS.read, async ({ params: { name }, body: { position: given, where }, sees }, request) => {
    usable(request, name, (await records.get(name, LOCAL)) ?? (await records.get(name)));
    const position = decodePosition(given);
    const scope = request.identity?.scope;
    const wants = (of: string, device: string): boolean =>
      of === config.site
        ? sees?.(device) !== false && (!where?.length || matchesWhere(where, device, devices.factsOf(device)))
        : (!scope || (seesSite(scope, of, config.site) && site.connected()?.has(of) === true)) &&
          matchesWhere(where, device);
    const isFiltered = Boolean(scope || where?.length);

    const reader = Object.assign(readers.of(name), { wants });
    // With missing or outdated labels, a round would pass over wanted readings. `sees` has the new ones from the next request on.
    const { labels } = devices;
    const needsLabels = scope?.locations.length || where?.some((term) => parseTerm(term)?.key !== 'name');
    if (needsLabels && reader.labels !== (labels.revision ?? 0)) {
      if (reader.labels === undefined) await labels.catchUp();
      reader.labels = labels.revision ?? 0;
      return { series: [], events: [], position: given };
    }

    const filter = isFiltered
      ? hash('sha256', JSON.stringify([scope, where?.toSorted() ?? []])).slice(0, 12)
      : undefined;
    // The cursors have passed the readings that the former filter left out.
    if (position.filter !== undefined && position.filter !== filter) {
      const message = "The selector or the account's devices have changed. All readings that match now follow again.";
      const start = { ...position, filter, labels: undefined, cursors: {}, round: undefined, sent: [] };
      return { series: [], events: [{ type: 'reset' as const, message }], position: encodePosition(start) };
    }
    position.filter = filter;

    const since = position.labels;
    position.labels = needsLabels ? (labels.revision ?? since) : undefined;
    const relabelled = since !== undefined && since < (position.labels ?? 0) ? labels.writtenAfter(since) : [];
    const included = relabelled.filter((device) => wants(config.site, device));
    if (included.length > 0) {
      const message = `${someOf(included)} may match only since a change of location or attributes. Readings from before it are then not delivered.`;
      const event = { type: 'included' as const, message, devices: included };
      return { series: [], events: [event], position: encodePosition(position) };
    }

    const { edits } = fleet.edits;
    const edit = edits.find(({ id }) => id > position.edit);
    // An edit is reported once it is applied, so that no deleted reading follows its event.
    if (edit && fleet.edits.statusOf(edit.id).state !== 'running') {
      const events = eventsOf(edit, site, isFiltered ? (device) => wants(config.site, device) : undefined);
      return { series: [], events, position: encodePosition({ ...position, edit: edit.id }) };
    }

    const isWanted = (key: string): boolean => !isFiltered || wants(namesOf(key).site, namesOf(key).device);
    const page = await reader.read(position, isWanted, Boolean(scope?.locations.length));
    const series = page.blocks.flatMap(({ key, fields, rows }) => {
      if (rows.length === 0) return [];
      const names = namesOf(key);
      const isSeen = (field: string): boolean => names.site !== config.site || sees?.(names.device, field) !== false;
      return { ...names, ...onlyFields({ fields, rows }, isSeen) };
    });
    // A rename deletes what it has copied, and has its own event.
    const isRenamed = (device: string): boolean =>
      fleet.edits.moving(device) !== undefined ||
      (fleet.edits.edits.some((one) => one.kind !== 'delete' && one.from === device) &&
        devices.entry(device) === undefined);
    const events = page.events.filter((event) => event.type !== 'removed' || !event.devices.every(isRenamed));
    return { series, events, position: encodePosition(page.position) };
  });

  route(CONSUMERS.commit, async ({ params: { name }, body: { position } }, request) => {
    decodePosition(position);
    const committedAtMs = Math.floor(clock.wallMs());
    await records.change(name, undefined, (known) => ({ ...usable(request, name, known), position, committedAtMs }));
  });

  route(CONSUMERS.remove, async ({ params: { name } }, request) => {
    const act = { act: CONSUMERS.remove.audit, details: { name, ...actorOf(request) } };
    await records.change(name, act, (known) => void usable(request, name, known));
    // A store that is down keeps its write history, which is small.
    const forget = async () => readers.stores.ask({ action: 'forget', cursors: {} });
    if ((await records.read()).records.size === 0) await forget().catch(() => {});
  });
}

function onlyFields({ fields, rows }: Omit<Block, 'key'>, isKept: (field: string) => boolean): Omit<Block, 'key'> {
  if (fields.every(isKept)) return { fields, rows };
  const kept = rows.map((row) => row.filter((_, at) => at < 2 || isKept(fields[at - 2] as string)) as ChangedRow);
  return { fields: fields.filter(isKept), rows: kept };
}

/** `wants` is given for a consumer that gets only some devices. */
function eventsOf(edit: Edit, site: Given, wants?: (device: string) => boolean): ConsumerEvent[] {
  if (edit.kind !== 'delete') {
    const { from, to } = edit;
    const message = `${from} is now ${to}. Its readings are delivered again under that name, with new keys.`;
    if (wants?.(to) !== false) return [{ type: 'renamed', message, from, to }];
    const left = `${from} has a new name that this consumer does not get. Any readings that were not yet delivered went with it.`;
    return wants(from) ? [{ type: 'removed', message: left, devices: [from], ...ALL_TIME }] : [];
  }
  const { fromMs, toMs, metrics, value, above, below } = edit;
  const expand = (pattern: string): string[] =>
    pattern.includes('*') ? [...site.devices.everyName().filter((name) => matchesPattern(pattern, name))] : [pattern];
  const devices = wants ? edit.devices.flatMap(expand).filter(wants) : edit.devices;
  const message = `Readings of ${someOf(devices)} were deleted.`;
  return devices.length > 0 ? [{ type: 'deleted', message, devices, fromMs, toMs, metrics, value, above, below }] : [];
}
