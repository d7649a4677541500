import { isUtf8 } from 'node:buffer';
import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { outputField } from '../../../core/base/command/terminal.ts';
import { EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Consistency, KeyRange, KeyValue, Transaction, WatchEvent } from '../../../core/protocol/kv-store.ts';
import { openSite, printJson, type SiteOptions, shutdownSignal } from '../../clients/site.ts';

interface RangeOptions extends SiteOptions {
  key: string;
  prefix: boolean;
}

export interface GetOptions extends RangeOptions {
  revision?: number | undefined;
  consistency: Consistency;
}

/** Exit code 1 if no key matches. */
export async function kvGet({ revision, consistency, ...options }: GetOptions): Promise<number> {
  const { coordinator } = openSite(options);
  const answer = await coordinator.range(rangeOf(options), {
    consistency,
    ...(revision === undefined ? {} : { revision }),
  });
  const { keyValues } = answer;
  if (options.json) printJson(answer);
  else if (options.prefix)
    for (const { key, value } of keyValues) io().stdout.write(`${outputField(key)}\t${outputField(value)}\n`);
  else if (keyValues[0] !== undefined) io().stdout.write(`${keyValues[0].value}\n`);
  else io().stderr.write(`There is no key ${options.key}.\n`);
  return keyValues.length > 0 || options.prefix ? EXIT.ok : EXIT.failed;
}

export interface PutOptions extends SiteOptions {
  key: string;
  value: string | undefined;
  /** Reads the value from this file; `-` is standard input. */
  file?: string | undefined;
  /** The key's required version; 0 means that the key must not exist. */
  ifVersion?: number | undefined;
}

/** Exit code 1 if the key's version differs from `ifVersion`. */
export async function kvPut({ key, ifVersion, ...options }: PutOptions): Promise<number> {
  const value = await readValue(options);
  const { coordinator } = openSite(options);
  const transaction: Transaction = {
    compare: ifVersion === undefined ? [] : [{ key, target: 'version', op: '=', value: ifVersion }],
    success: [{ op: 'put', key, value }],
    failure: [{ op: 'get', range: { key } }],
  };
  const { succeeded, revision, results } = await coordinator.transaction(transaction);
  const [result] = results;
  const found: KeyValue | undefined = result?.op === 'get' ? result.keyValues[0] : undefined;
  if (options.json) printJson({ succeeded, revision, ...(succeeded ? {} : { version: found?.version ?? 0 }) });
  else if (succeeded) io().stdout.write(`revision ${revision}\n`);
  else io().stderr.write(`Not written: ${key} has version ${found?.version ?? 0}, not ${ifVersion}.\n`);
  return succeeded ? EXIT.ok : EXIT.failed;
}

async function readValue({ value, file }: Pick<PutOptions, 'value' | 'file'>): Promise<string> {
  if ((value === undefined) === (file === undefined))
    throw new LatticeError('USAGE', 'Specify either VALUE or --file.');
  // U+FFFD indicates invalid UTF-8, since Node.js substitutes it when decoding arguments.
  if (value !== undefined && !value.includes('\uFFFD')) return value;
  const bytes = file === undefined ? undefined : await readWhole(file);
  if (bytes !== undefined && isUtf8(bytes)) return bytes.toString();
  throw new LatticeError(
    'USAGE',
    'The value is not valid UTF-8. Encode it, for example: base64 FILE | lattice kv put KEY --file -',
  );
}

async function readWhole(file: string): Promise<Buffer> {
  if (file === '-') return buffer(io().stdin);
  try {
    return await readFile(file);
  } catch (cause) {
    throw new LatticeError('USAGE', `${file} cannot be read: ${messageOf(cause)}.`, { cause });
  }
}

/** Exit code 1 when there was nothing to delete. */
export async function kvDelete(options: RangeOptions): Promise<number> {
  const { revision, deleted } = await openSite(options).coordinator.delete(rangeOf(options));
  printResult(options.json, { revision, deleted }, `deleted ${deleted}, revision ${revision}`);
  return deleted > 0 ? EXIT.ok : EXIT.failed;
}

export interface WatchOptions extends RangeOptions {
  from?: number | undefined;
}

/** Prints changes until Ctrl-C, surviving leader changes and gateway failovers. */
export async function kvWatch({ from, ...options }: WatchOptions): Promise<number> {
  const signal = shutdownSignal();
  const { coordinator } = openSite(options);
  const watch = coordinator.watch(rangeOf(options), { signal, ...(from === undefined ? {} : { fromRevision: from }) });
  for await (const batch of watch) {
    if (options.json) printJson(batch);
    else for (const event of batch.events) io().stdout.write(`${eventLine(batch.revision, event)}\n`);
  }
  return EXIT.ok;
}

function rangeOf({ key, prefix }: RangeOptions): KeyRange {
  return prefix ? { prefix: key } : { key };
}

function eventLine(revision: number, event: WatchEvent): string {
  if (event.type === 'delete') return `${revision}\tdelete\t${outputField(event.key)}`;
  return `${revision}\tput\t${outputField(event.keyValue.key)}\t${outputField(event.keyValue.value)}`;
}
