import { resolve } from 'node:path';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { count, table } from '../../../core/base/command/output.ts';
import { pasteableText } from '../../../core/base/command/pasteable-command.ts';
import { codeOf, diskStateOf, EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { diskFailureOf } from '../../../core/base/files/index.ts';
import { type Clock, delay, systemClock } from '../../../core/base/time/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import {
  COUNT_DELETED,
  countReadings,
  outputOf,
  quoteIdentifier,
  type Series,
} from '../../../core/clients/store-client/index.ts';
import { CONSUMERS, type Consumer } from '../../../core/operations/consumers.ts';
import { DELIVERY } from '../../../core/operations/delivery.ts';
import { ENROLMENT } from '../../../core/operations/enrolment.ts';
import {
  type BrokerHealth,
  type GatewayStatus,
  HEALTH_INTERVAL_MS,
  type Health,
  healthSchema,
  isDeviceProblem,
  type MeshDelivery,
  meshAccount,
  meshDelivery,
  meshFilter,
  type ReadingAccount,
} from '../../../core/protocol/index.ts';
import { suspectsOf } from '../../../core/protocol/status/delivery.ts';
import { storeShortfall, verdictOf } from '../../../core/protocol/verdict.ts';
import {
  acknowledgedStoreGap,
  type Endpoints,
  loadEndpoints,
  reportStoreGap,
  type StoreEndpoint,
  storeTitle,
} from '../../../core/site/local-mesh/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { TRIAL_NOTICE } from '../../../core/site/trial/index.ts';
import { floatingFault } from '../../clients/floating-address.ts';
import { gatewayStatus } from '../../clients/gateway-api.ts';
import { inputsIfKnown } from '../../clients/inputs.ts';
import { consoleRefusals, limitedQueries } from '../../clients/limited-queries.ts';
import { connectionLost, connectToBroker, subscribe } from '../../clients/mqtt.ts';
import { storeDamage } from '../../clients/store-damage.ts';
import { largeStore, storeDays } from '../../clients/store-size.ts';
import { alertLines } from '../../views/alert-lines.ts';
import { consensusText, consensusWarnings } from '../../views/cluster-table.ts';
import { deliveryLine, deviceLines, lossLines } from '../../views/delivery-lines.ts';
import { linksTable } from '../../views/links-table.ts';
import { pollCountLines } from '../../views/polling.ts';
import { refusalLines } from '../../views/refusal-lines.ts';
import {
  consumersTable,
  hubLines,
  intakeLines,
  limitLines,
  replicationLines,
  retainedLines,
  sequenceLines,
  stateLines,
  streamLines,
} from '../../views/status-lines.ts';
import { repairLines, storesTable } from '../../views/stores-table.ts';
import { clockLines } from '../../views/time-table.ts';
import { type Unread, unreadLines } from '../../views/unread-topics.ts';
import { findingsOf } from './findings.ts';

export interface MeshStatus {
  site: string;
  isTrial?: true;
  brokers: ({ id: string; up: true } & BrokerHealth)[];
  brokersDown: { id: string; reason: string }[];
  /** Absent if no broker responds, and for a single node that does not replicate. */
  ack?: 'local' | 'replicated';
  gateways: GatewayStatus[];
  gatewaysDown: { id: string; reason: string; isTooOld?: true }[];
  /** Delivery accounting from the brokers to the store; undefined if no gateway responds. */
  delivery?: MeshDelivery | undefined;
  /** Delivery accounting by the devices' sequence numbers. */
  account: ReadingAccount;
  /** The shards that no reachable gateway owns. */
  unownedShards?: number;
  /** Readings in the store that have a sequence number; undefined if the store was not queried, did not respond or is too large to scan. */
  storeCount?: number | undefined;
  /** All readings in the store, with or without a sequence number. */
  storePoints?: number;
  /** Readings that were deleted on purpose: all, and those with a sequence number. Absent if there are none. */
  storeDeleted?: { points: number; numbered: number };
  /** How many of `storeLacks` an operator has acknowledged. */
  storeLacksAcknowledged?: number;
  /** Readings that the gateways wrote but the store lacks. */
  storeLacks?: number;
  /** Readings that the retention has deleted. */
  storeExpired?: { points: number; numbered: number };
  /** Readings may have expired that no gateway has counted yet, so a lower count does not indicate a loss. */
  storeLetsGo?: true;
  externalStore?: StoreEndpoint;
  /** The store keeps a resent reading twice and is too large to count exactly, so a small loss could be hidden. */
  storeMayCountTwice?: true;
  /** Losses from damaged files in the embedded stores of all nodes. */
  storeProblems?: string[];
  /** Queries that the embedded stores aborted at a limit since they started. Absent if none. */
  queriesRefused?: number;
  /** Queries that waited for memory in the embedded stores. Absent if none. */
  queriesQueued?: number;
  /** Requests that the console and the embedded stores refused because an account exceeded its quota. Absent if none. */
  requestsRefused?: { console?: number; store?: number };
  /** Present if an embedded store is near its series limit. */
  storeSeries?: { used: number; max: number };
  /** Topics that devices publish to but no input decodes. Absent if there are none. They do not affect `closed`. */
  inputs?: Unread;
  /** Pis from a fleet image that wait for approval. Absent if none, or if the user may not approve them. */
  waitingPis?: number;
  /** The named consumers that the user may see. Absent if none. */
  consumers?: Consumer[];
  /** Describes the fault if no node, or more than one, holds the site's floating IP address. */
  floatingFault?: string | undefined;
  storeError?: string | undefined;
  /** Every reading is accounted for, and every part responded. */
  closed: boolean;
}

/** Health reports are retained and usually arrive at once. A broker with a full disk cannot retain, so wait for its next report. */
const HEALTH_TIMEOUT_MS = HEALTH_INTERVAL_MS + 1_000;
/** An older report means that the broker has stopped. */
const HEALTH_AGE_MS_MAX = 15_000;
/** VictoriaMetrics acknowledges a write some seconds before queries see it. */
const SEARCHABLE_AFTER_MS = 6_000;

/** Exit code 1 unless every reading is accounted for. */
export async function status(options: { data: string; json: boolean }): Promise<number> {
  const mesh = await fullStatus(resolve(options.data));
  io().stdout.write(options.json ? `${JSON.stringify(mesh)}\n` : `${pasteableText(statusText(mesh))}\n`);
  const isNobodyThere = mesh.gateways.length === 0 && mesh.brokers.length === 0;
  const fault = isNobodyThere ? await diskFailureOf(resolve(options.data)) : undefined;
  if (fault !== undefined)
    io().stderr.write(`The disk of ${resolve(options.data)} is ${fault}; repair or replace it.\n`);
  if (isNobodyThere) return EXIT.unreachable;
  return mesh.closed ? EXIT.ok : EXIT.failed;
}

export async function fullStatus(dataDir: string): Promise<MeshStatus> {
  const endpoints = loadEndpoints(dataDir);
  const [parts, fault, byConsole] = await Promise.all([
    meshStatus(endpoints, systemClock),
    floatingFault(endpoints, systemClock),
    consoleRefusals(endpoints.console),
  ]);
  if (byConsole > 0) parts.requestsRefused = { console: byConsole };
  parts.floatingFault = fault;
  if (endpoints.isTrial) parts.isTrial = true;
  const gateways = endpoints.gateways.filter(({ id }) => parts.gateways.some((up) => up.id === id));
  const [inputs, waiting, consumers] = await Promise.all([
    inputsIfKnown({ ...endpoints, gateways }),
    gateways[0] && callGateways(endpoints, ENROLMENT.list, { at: gateways[0], timeoutMs: 1_000 }).catch(() => []),
    gateways[0] && callGateways(endpoints, CONSUMERS.list, { at: gateways[0], timeoutMs: 7_000 }).catch(() => []),
  ]);
  if (waiting?.length) parts.waitingPis = waiting.length;
  if (consumers?.length) parts.consumers = consumers;
  const { unread: all = [], omitted = 0 } = inputs ?? {};
  // An entry with `keys` is a topic that discovery decodes, apart from those payload keys. That is normal, so `status` omits the entry;
  // `input list` and `device show` list it.
  const unread = all.filter(({ keys }) => keys === undefined);
  if (unread.length + omitted > 0) parts.inputs = { unread, omitted };
  const { pid: _pid, ...store } = endpoints.store;
  const { isEmbedded, language, acksFromMemory } = outputOf(store);
  if (!isEmbedded) parts.externalStore = store;
  if (language === undefined) return judged(parts);
  const storeLacksAcknowledged = acknowledgedStoreGap(dataDir);
  const deadlineMs = systemClock.monotonicMs() + (acksFromMemory ? SEARCHABLE_AFTER_MS : 0);
  for (;;) {
    // Queries the store after the gateways, so that it holds at least the readings that they count as stored.
    const answer = await (isEmbedded ? askEmbeddedStore : askExternalStore)(endpoints, parts);
    // Checks for damage after the count, since the count's scan may have discovered some.
    const [problems, { refused, queued, series, requestsRefused: byStore }] = await Promise.all([
      storeDamage(endpoints),
      limitedQueries(endpoints),
    ]);
    parts.storeProblems = problems;
    if (refused > 0) parts.queriesRefused = refused;
    if (byStore > 0) parts.requestsRefused = { ...parts.requestsRefused, store: byStore };
    if (series) parts.storeSeries = series;
    if (queued > 0) parts.queriesQueued = queued;
    const mesh = withStore(parts, { ...answer, storeLacksAcknowledged });
    if ((mesh.storeLacks ?? 0) <= storeLacksAcknowledged || systemClock.monotonicMs() >= deadlineMs)
      return withReportedLoss(dataDir, mesh);
    await delay(systemClock, 1_000);
  }
}

async function withReportedLoss(dataDir: string, mesh: MeshStatus): Promise<MeshStatus> {
  const { storeLacks: shortfall, gateways, gatewaysDown, brokersDown } = mesh;
  if (shortfall === undefined || mesh.storeLetsGo) return mesh;
  const isComplete = gatewaysDown.length + brokersDown.length === 0 && !mesh.unownedShards;
  const storeLacks = await reportStoreGap(dataDir, { shortfall, ...suspectsOf(gateways), isComplete });
  return judged({ ...mesh, storeLacks });
}

type StoreAnswer = Pick<
  MeshStatus,
  | 'storeDeleted'
  | 'storeExpired'
  | 'storePoints'
  | 'storeLacksAcknowledged'
  | 'storeCount'
  | 'storeLetsGo'
  | 'storeMayCountTwice'
  | 'storeError'
>;

/** Compares the store's count with the readings written, allowing for retention. */
export function withStore(parts: MeshStatus, store: StoreAnswer): MeshStatus {
  if ((store.storeCount ?? store.storePoints) === undefined)
    return judged({ ...parts, ...store, storeError: store.storeError ?? 'it returned no count' });
  return judged({ ...parts, ...store, storeLacks: store.storeLetsGo ? 0 : storeShortfall(parts, store) });
}

function judged(mesh: Omit<MeshStatus, 'closed'>): MeshStatus {
  return { ...mesh, closed: verdictOf(mesh).length === 0 };
}

/** The state of every part except the store's count, which is too expensive to query every 2 s. */
export async function meshStatus(endpoints: Endpoints, clock: Clock): Promise<MeshStatus> {
  const [storeProblems, brokers, gateways] = await Promise.all([
    storeDamage(endpoints),
    Promise.allSettled(endpoints.brokers.map((broker) => brokerHealth(endpoints, broker, clock))),
    Promise.allSettled(endpoints.gateways.map((gateway) => gatewayStatus(endpoints, gateway))),
  ]);
  for (const each of gateways)
    if (each.status === 'rejected' && codeOf(each.reason) === 'OUT_OF_SCOPE') throw each.reason;
  const gatewaysUp = fulfilled(gateways);
  const gatewaysDown = rejected(gateways, endpoints.gateways);
  const tooOld = gatewaysDown.filter(({ isTooOld }) => isTooOld);
  if (tooOld[0] && gatewaysUp.length === 0) throw new LatticeError('VERSION_MISMATCH', tooOld[0].reason);
  // The broker of a node that is too old answers an operator, but the other nodes cannot use it.
  const cutOff = endpoints.nodes
    ? tooOld.map(({ id, reason }) => ({ id: id.replace('gateway', 'broker'), reason }))
    : [];
  const brokersUp = fulfilled(brokers).filter(({ node }) => !cutOff.some(({ id }) => id === node));
  const brokersDown = [
    ...rejected(brokers, endpoints.brokers),
    ...cutOff.filter(({ id }) => fulfilled(brokers).some(({ node }) => node === id)),
  ];
  const { account, unowned } = meshAccount(gatewaysUp);
  const mesh: Omit<MeshStatus, 'closed'> = {
    site: endpoints.site,
    brokers: brokersUp.map((health) => ({ id: health.node, up: true, ...health })),
    brokersDown,
    gateways: gatewaysUp,
    gatewaysDown,
    delivery: meshDelivery(gatewaysUp),
    account,
    unownedShards: unowned,
    storeProblems,
  };
  if (brokersUp.some(({ replication }) => replication !== undefined)) mesh.ack = 'replicated';
  else if (brokersUp.length > 0 && endpoints.brokers.length > 1 && endpoints.nodes !== undefined) mesh.ack = 'local';
  return judged(mesh);
}

export async function brokerHealth(
  endpoints: Endpoints,
  broker: Endpoints['brokers'][number],
  clock: Clock,
): Promise<BrokerHealth> {
  const client = await connectToBroker(endpoints, broker);
  const ended = new AbortController();
  try {
    const health = new Promise<BrokerHealth>((resolveHealth) => {
      client.on('message', (_topic, payload, { retain }) => {
        const told = parseHealth(payload.toString());
        if (told?.kind !== 'broker') return;
        // The timestamp is mesh time, which may differ from our wall clock. A live (non-retained) report is always current.
        if (!retain || Math.abs(clock.wallMs() - told.atMs) < HEALTH_AGE_MS_MAX) resolveHealth(told);
      });
    });
    await subscribe(client, [meshFilter({ device: broker.id, kind: 'health' })], 0);
    const late = delay(clock, HEALTH_TIMEOUT_MS, ended.signal).then(() => {
      throw new LatticeError('UNREACHABLE', 'connected, but received no health report');
    });
    return await Promise.race([health, late, connectionLost(client)]);
  } finally {
    ended.abort();
    await client.endAsync(true);
  }
}

/** Undefined for an invalid report, which any authorized client could have published. */
function parseHealth(text: string): Health | undefined {
  return tryParseJson(text, healthSchema);
}

async function countStored(endpoints: Endpoints): Promise<StoreAnswer> {
  const days = storeDays(endpoints);
  const large = await largeStore(endpoints, days);
  const indexed: StoreAnswer = { storePoints: large?.rows ?? 0, storeMayCountTwice: true };
  if (large?.canScan === false) return indexed;
  return countReadings(await days, (text) => queryStore(endpoints, text)).then(
    ({ numbered, points }) => ({ storeCount: numbered, storePoints: points }),
    (error: unknown) => (large ? indexed : Promise.reject(error)),
  );
}

/**
 * Counts this site's readings in the embedded store. A hub's store also holds readings of connected sites, which only a gateway can
 * exclude, so a hub asks a gateway, as does a site with a retention. If that fails and the store is too large to scan, it returns the store's estimate, marked as inexact.
 */
async function askEmbeddedStore(endpoints: Endpoints, parts: MeshStatus): Promise<StoreAnswer> {
  const direct = parts.gateways.some((each) => each.sites ?? each.countsExpiry) ? undefined : await askStore(endpoints);
  if (direct && !direct.storeLetsGo) return direct;
  const own = await askExternalStore(endpoints, parts);
  if (direct && (own.storeError || own.storePoints === undefined)) return direct;
  return own.storeError && (await largeStore(endpoints))?.canScan === false ? askStore(endpoints) : own;
}

async function askStore(endpoints: Endpoints): Promise<StoreAnswer> {
  try {
    const [counts, policies] = await Promise.all([
      countStored(endpoints),
      queryStore(endpoints, `SHOW RETENTION POLICIES ON ${quoteIdentifier(endpoints.store.db)}`),
    ]);
    // Asked after the count, so that a deletion in between does not show as a loss.
    const [, numbered, points] = (await queryStore(endpoints, COUNT_DELETED))[0]?.values[0] ?? [];
    const deleted = points ? { storeDeleted: { points: Number(points), numbered: Number(numbered) } } : {};
    return { ...counts, ...deleted, ...(hasRetention(policies) && { storeLetsGo: true }) };
  } catch (error) {
    return { storeError: messageOf(error) };
  }
}

/** Counts an external store's readings through a gateway, which has the store's credentials. */
async function askExternalStore(endpoints: Endpoints, parts: MeshStatus): Promise<StoreAnswer> {
  const gateways = endpoints.gateways.filter(({ id }) => parts.gateways.some((up) => up.id === id));
  try {
    const answer = await callGateways({ ...endpoints, gateways }, DELIVERY.storeCount);
    return {
      storeCount: answer.numbered,
      storePoints: answer.points,
      ...(answer.deleted && { storeDeleted: answer.deleted }),
      ...(answer.expired && { storeExpired: answer.expired }),
      ...(answer.mayHaveExpired && { storeLetsGo: true }),
      ...(answer.mayCountTwice && { storeMayCountTwice: true }),
    };
  } catch (error) {
    return { storeError: messageOf(error) };
  }
}

/** A duration of 0s means unlimited. */
function hasRetention(policies: readonly Series[]): boolean {
  return policies.some(({ columns, values }) =>
    values.some((row) => row[columns.indexOf('default')] === true && row[columns.indexOf('duration')] !== '0s'),
  );
}

export function statusText(mesh: MeshStatus): string {
  const brokers = [
    ...mesh.brokers.map((broker) => [
      broker.id,
      brokerState(broker),
      count(broker.connections),
      count(broker.publishedTotal),
      count(broker.queued),
      broker.links.length === 0
        ? '–'
        : `${broker.links.filter(({ state }) => state === 'up').length} of ${broker.links.length} up`,
    ]),
    ...mesh.brokersDown.map(({ id, reason }) => [id, 'DOWN', '', '', '', reason]),
  ];
  const gateways = [
    ...mesh.gateways.map((gateway) => [
      gateway.id,
      gatewayState(gateway),
      count(gateway.devices),
      count(gateway.shards.length),
      count(gateway.account.stored),
      count(gateway.account.buffered),
      `${count(gateway.latencyMs.p50)} / ${count(gateway.latencyMs.p99)}`,
    ]),
    ...mesh.gatewaysDown.map(({ id, reason }) => [id, 'DOWN', '', '', '', '', reason]),
  ];
  const links = linksTable(mesh.brokers);
  const stores = storesTable(mesh.gateways);
  const clocks = clockLines(mesh.gateways);
  const agreement = consensusText(mesh.gateways.map((gateway) => gateway.agreement));
  return [
    table(['BROKER', 'STATE', 'CLIENTS', 'PUBLISHED', 'QUEUED', 'LINKS'], brokers),
    ...replicationLines(mesh.ack, mesh.brokers),
    ...retainedLines(mesh.brokers),
    ...intakeLines(mesh.brokers),
    ...refusalLines([...mesh.brokers, ...mesh.gateways]),
    ...Object.entries(mesh.requestsRefused ?? {}).map(
      ([part, total]) => `The ${part} refused ${count(total)} requests beyond an account's share.`,
    ),
    '',
    ...(links === undefined ? [] : [links, '']),
    table(['GATEWAY', 'STATE', 'DEVICES', 'SHARDS', 'STORED', 'BUFFERED', 'P50/P99 MS'], gateways),
    ...mesh.gateways.flatMap(({ id, buffer }) =>
      buffer.refuses === undefined
        ? []
        : [`${id} has paused ingestion; readings queue at the brokers: ${buffer.refuses}`],
    ),
    ...outdatedMaps(mesh),
    ...takenOver(mesh),
    '',
    ...(stores === undefined ? [] : [stores, ...repairLines(mesh.gateways), '']),
    ...(clocks === undefined ? [] : [clocks, '']),
    ...(agreement === undefined ? [] : [agreement, ...consensusWarnings(mesh.gateways), '']),
    ...(mesh.consumers ? [consumersTable(mesh.consumers), ''] : []),
    ...stateLines(mesh.gateways),
    ...(mesh.delivery === undefined ? [] : deviceLines(mesh.delivery)),
    `Readings ${deliveryLine(mesh.delivery)}`,
    ...(mesh.delivery === undefined ? [] : lossLines(mesh.delivery)),
    ...sequenceLines(mesh.account),
    ...pollCountLines(mesh.gateways),
    ...streamLines(mesh.gateways),
    ...limitLines(mesh.gateways, mesh.storeSeries),
    ...storeLines(mesh),
    ...(mesh.queriesRefused
      ? [`Store    refused ${count(mesh.queriesRefused)} queries at a memory, row or time limit`]
      : []),
    ...(mesh.queriesQueued ? [`Store    ${count(mesh.queriesQueued)} queries waited for memory`] : []),
    ...(mesh.unownedShards ? [`Shards   ${count(mesh.unownedShards)} have no reachable owner`] : []),
    ...(mesh.inputs ? unreadLines(mesh.inputs) : []),
    ...(mesh.waitingPis ? [`Pis      ${count(mesh.waitingPis)} waiting for approval: lattice device waiting`] : []),
    ...hubLines(mesh.gateways),
    ...alertLines(mesh.gateways),
    ...backupLines(mesh),
    ...verdictLines(mesh),
    ...(mesh.isTrial ? ['', TRIAL_NOTICE] : []),
  ].join('\n');
}

function storeLines(mesh: MeshStatus): string[] {
  const { storeCount, storePoints = storeCount, storeLacks = 0, storeLacksAcknowledged = 0, storeError } = mesh;
  if (storeError !== undefined) return [`Store    unavailable: ${storeError}`];
  const where = mesh.externalStore === undefined ? '' : ` in ${storeTitle(mesh.externalStore)}`;
  if (storePoints === undefined) return where ? [`Store    cannot count the readings${where}: it is write-only`] : [];
  const inexact = where
    ? 'may count resent readings twice; run it with -dedup.minScrapeInterval=1ms'
    : 'is too large to scan: the count may include resent, deleted and expired readings, and hide a loss of as many';
  const expired = mesh.storeExpired?.points ?? 0;
  const advice = storeLacks > storeLacksAcknowledged ? lackOf(mesh) : 'acknowledged';
  return [
    `Store    ${count(storePoints)} readings${where}${mesh.storeLetsGo ? '; not checked until a gateway has counted the expired ones' : ''}`,
    ...(expired > 0 ? [`Store    ${count(expired)} readings have expired`] : []),
    ...(mesh.storeDeleted ? [`Store    ${count(mesh.storeDeleted.points)} readings were deleted on purpose`] : []),
    ...(mesh.storeMayCountTwice ? [`Store    ${inexact}`] : []),
    ...(storeLacks > 0 ? [`Store    is missing ${count(storeLacks)} readings that were written to it: ${advice}`] : []),
  ];
}

function backupLines({ gateways }: MeshStatus): string[] {
  const { asksForCopy, needsSheet, lacksRoom } = gateways.find(({ backups }) => backups)?.backups ?? {};
  return [
    lacksRoom && 'the daily snapshot does not fit in its share of the disk',
    asksForCopy &&
      "no copy is off this site's disk: run `lattice backups --folder DIR` for a drive, or `lattice backups --decline-copy`",
    needsSheet && 'a restore needs the recovery key: print it with `lattice backups --sheet`',
  ].flatMap((line) => (line ? `Backups  ${line}` : []));
}

function verdictLines(mesh: MeshStatus): string[] {
  const findings = findingsOf(mesh);
  if (findings.length > 0) return ['Needs attention:', ...findings.map((finding) => `  ${finding}`)];
  if (!mesh.closed) return ['Not balanced: readings are in flight or missing, or a component is unreachable.'];
  if (mesh.delivery?.gaps.length || mesh.storeLacks) return ['Balanced, apart from acknowledged losses.'];
  return [mesh.delivery?.unknown ? 'Balanced for the reachable brokers.' : 'Balanced: every reading is accounted for.'];
}

function brokerState({ journalFault, problems = [], isDraining }: BrokerHealth): string {
  if (journalFault !== undefined || !problems.every(isDeviceProblem)) return 'UNHEALTHY';
  return isDraining ? 'draining' : 'up';
}

function lackOf({ gateways, externalStore, storeProblems }: MeshStatus): string {
  if (storeProblems?.length) return 'a file is damaged, see below';
  if (externalStore !== undefined) {
    const bursts = outputOf(externalStore).mergesBursts
      ? ' Readings of a device in the same millisecond count as one.'
      : '';
    return `if they predate the switch to it, run \`lattice store migrate\`.${bursts} To accept the loss: lattice gap ack store`;
  }
  const wasAway = gateways.some(({ stores = [] }) => stores.some(({ missed }) => missed > 0));
  return wasAway
    ? 'a store outage outlasted the buffers. To backfill now: lattice jobs run repair'
    : 'was its data removed? To accept the loss: lattice gap ack store';
}

function gatewayState({ brokerUp, storeUp, buffer, problems = [] }: GatewayStatus): string {
  const disk = problems.map(diskStateOf).find((state) => state !== undefined) ?? 'full';
  if (buffer.refuses !== undefined) return disk === 'full' ? 'NO SPACE' : `DISK ${disk.toUpperCase()}`;
  if (!problems.every(isDeviceProblem)) return 'UNHEALTHY';
  if (!brokerUp) return 'broker down';
  return storeUp ? 'up' : 'store down';
}

function outdatedMaps({ gateways }: MeshStatus): string[] {
  const latest = Math.max(...gateways.map(({ sharding }) => sharding.epoch));
  return gateways
    .filter(({ sharding, problems = [] }) => !problems.every(isDeviceProblem) && sharding.epoch < latest)
    .map(
      ({ id }) => `${id} has an outdated shard map, so its row overlaps the others. The totals count each shard once.`,
    );
}

function takenOver({ gateways, gatewaysDown, unownedShards }: MeshStatus): string[] {
  if (gatewaysDown.length === 0 || gateways.length === 0) return [];
  const names = gatewaysDown.map(({ id }) => id).join(', ');
  return unownedShards === 0
    ? [`Other gateways have taken over the devices of ${names}.`]
    : [`The devices of ${names} have not failed over yet; their readings queue at the brokers.`];
}

function fulfilled<T>(results: readonly PromiseSettledResult<T>[]): T[] {
  return results.filter((result) => result.status === 'fulfilled').map(({ value }) => value);
}

function rejected(
  results: readonly PromiseSettledResult<unknown>[],
  parts: readonly { id: string }[],
): MeshStatus['gatewaysDown'] {
  return results.flatMap((result, index) =>
    result.status === 'rejected'
      ? [
          {
            id: parts[index]?.id ?? '',
            reason: messageOf(result.reason),
            ...(codeOf(result.reason) === 'VERSION_MISMATCH' && { isTooOld: true as const }),
          },
        ]
      : [],
  );
}
