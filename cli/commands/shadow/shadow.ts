import { once } from 'node:events';
import { resolve } from 'node:path';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import {
  codeOf,
  EXIT,
  isNestedDeeper,
  LatticeError,
  NESTING_MAX,
  otherSiteAdvice,
} from '../../../core/base/errors/index.ts';
import { SHADOWS } from '../../../core/operations/desired-state.ts';
import { meshTopic, type ShadowDocument, shadowDocumentSchema } from '../../../core/protocol/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { parsedValue } from '../../arguments/value.ts';
import { ownName } from '../../clients/device-names.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { connectClient, connectionLost, subscribe } from '../../clients/mqtt.ts';
import { REFUSALS, warnOfRefusals } from './refusals.ts';

export interface ShadowOptions {
  data: string;
  json: boolean;
  /** Default: the data folder's site. */
  site?: string;
}

/** Exit code 1 when there is no shadow, or a conflict in it. */
export async function shadowGet(options: ShadowOptions, device: string): Promise<number> {
  const found = await callSite(options, SHADOWS.get, ofDevice(options, device)).catch((error: Error) => {
    const { site, data } = options;
    if (codeOf(error) !== 'SHADOW_UNKNOWN' || !site || site === loadEndpoints(resolve(data)).site) throw error;
    const remedy = otherSiteAdvice(site, `\`lattice shadow get ${device}\``);
    throw new LatticeError('SHADOW_UNKNOWN', `${site}/${device} has no shadow here.`, { remedy });
  });
  print(options, found);
  return found.conflicts === undefined ? EXIT.ok : EXIT.failed;
}

/** `pairs` alternate settings and values. Throws USAGE. */
export function updateOf(pairs: string[]) {
  if (pairs.length % 2 !== 0) throw new LatticeError('USAGE', 'Settings and values come in pairs: SETTING VALUE.');
  const desired: [string, ReturnType<typeof parsedValue>][] = [];
  for (let at = 0; at < pairs.length; at += 2)
    desired.push([pairs[at] as string, parsedValue(pairs[at + 1] as string)]);
  return { state: { desired: Object.fromEntries(desired) } };
}

/** Exit code 1 if the device refuses one of the settings. Throws USAGE, UNREACHABLE and the gateway's errors. */
export async function shadowSet(options: ShadowOptions, device: string, pairs: string[]): Promise<number> {
  const body = updateOf(pairs);
  const { params } = ofDevice(options, device);
  const document = await callSite(options, SHADOWS.update, { params, body });
  if (options.json) print(options, document);
  // A change that waits for a quorum has no version yet. Assumes the next version, so that refusals of earlier changes are ignored.
  const version = document.version + (document.waiting === undefined ? 0 : 1);
  const latest = await warnOfRefusals(options, { ...params, version }, body.state.desired);
  // The table shows the device's response, if it came in time.
  const { state } = latest?.shadow.version === document.version ? latest.shadow : document;
  if (!options.json) print(options, { ...document, state });
  return latest?.isRefused ? EXIT.failed : EXIT.ok;
}

export async function shadowSettle(
  options: ShadowOptions,
  device: string,
  { setting, value }: { setting: string; value: string },
): Promise<number> {
  const body = { setting, value: parsedValue(value) };
  print(options, await callSite(options, SHADOWS.settle, { ...ofDevice(options, device), body }));
  return EXIT.ok;
}

export async function shadowWatch(options: ShadowOptions, device: string): Promise<number> {
  const { site } = loadEndpoints(resolve(options.data));
  const client = await connectClient(options);
  const ended = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) io().once(signal, () => ended.abort());
  io().stdout.on('error', () => ended.abort());
  client.on('message', (_topic, payload) => {
    const { current, timestamp } = tryParseJson<{ current: object; timestamp: number } | null>(payload) ?? {};
    const isTooDeep = isNestedDeeper(current, 2 * NESTING_MAX);
    const document = isTooDeep ? undefined : shadowDocumentSchema.safeParse({ ...current, timestamp }).data;
    if (document === undefined) io().stderr.write('SHADOW_INVALID: Skipped a message that is not a shadow.\n');
    else print(options, document);
  });
  const lost = connectionLost(client);
  await subscribe(
    client,
    [meshTopic(options.site ?? site, await ownName(options, device), 'shadow/update/documents')],
    1,
  );
  if (!ended.signal.aborted) await Promise.race([once(ended.signal, 'abort'), lost]);
  await client.endAsync();
  return EXIT.ok;
}

function ofDevice({ data, site = loadEndpoints(resolve(data)).site }: ShadowOptions, device: string) {
  return { params: { site, device } };
}

function print({ json }: ShadowOptions, document: ShadowDocument): void {
  printResult(json, document, () => shadowLines(document).join('\n'));
  if (document.warning !== undefined) io().stderr.write(`Warning: ${oneLine(document.warning, 500)}\n`);
}

export function shadowLines({ state, version, waiting = [], conflicts = {} }: ShadowDocument): string[] {
  const { desired = {}, reported = {}, delta = {} } = state;
  const refusals = REFUSALS.safeParse(reported['refused']).data;
  const reportedNames = Object.keys(reported).filter((name) => name !== 'refused' || refusals === undefined);
  const settings = [...new Set([...Object.keys(desired), ...reportedNames, ...Object.keys(conflicts)])].sort();
  const stateOf = (setting: string): string => {
    if (conflicts[setting] !== undefined) return 'CONFLICT';
    if (waiting.includes(setting)) return 'waiting for quorum';
    // A refusal of an earlier version says nothing about the present value. A device may name no version.
    const refusal = refusals?.find(
      (one) => one.setting === setting && (one.version === undefined ? setting in delta : one.version >= version),
    );
    if (refusal !== undefined) return `not applied; last refusal: ${oneLine(refusal.reason, 200)}`;
    return setting in delta ? 'not reported yet' : '';
  };
  const rows = settings.map((setting) => [setting, told(desired[setting]), told(reported[setting]), stateOf(setting)]);
  return [
    table(['SETTING', 'DESIRED', 'REPORTED', ''], rows),
    `Version ${version}.`,
    ...Object.entries(conflicts).flatMap(([setting, { agreed, written }]) => [
      `${setting}: committed value ${told(agreed)}; conflicting writes:`,
      ...written.map(({ value, by, gateway }) => `  ${told(value)}  by ${by} at ${gateway}`),
      `  Resolve it with: lattice shadow settle DEVICE ${shellQuote(setting)} VALUE`,
    ]),
  ];
}

const told = (value: unknown): string => (value === undefined || value === null ? '-' : JSON.stringify(value));
