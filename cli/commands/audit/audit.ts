import { readFile } from 'node:fs/promises';
import { z } from 'zod';
import { auditLogError, type Trust } from '../../../core/auth/audit/verify.ts';
import { decodeText, tryParseJson } from '../../../core/base/bytes/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { table } from '../../../core/base/command/output.ts';
import { codeOf, EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { SITE } from '../../../core/operations/site.ts';
import { DEPS, openSite, printJson, type SiteOptions } from '../../clients/site.ts';
import { siteKeysOf } from '../../clients/site-keys.ts';
import { flushDeferredAudit, revokeAuthor } from '../../offline/audit-log.ts';
import { verifyAuditLogBytes, verifyAuditLogFile } from './ndjson.ts';

/** Time to first byte, after which the next gateway is tried. */
const ANSWER_WITHIN_MS = 3_000;

/** The fields that the table shows. Only `audit verify` checks a whole entry. */
const listedSchema = z.object({
  sequence: z.number(),
  atMs: z.number().refine((ms) => !Number.isNaN(new Date(ms).getTime())),
  author: z.string(),
  act: z.string(),
  details: z.record(z.string(), z.unknown()),
});

export interface AuditOptions extends SiteOptions {
  file?: string | undefined;
}

/** With --json, prints the entries as stored, which is the format that `audit verify --file` reads. */
export async function auditList(options: AuditOptions): Promise<number> {
  if (options.file === undefined && options.gateway === undefined) {
    await flushDeferredAudit(openSite(options)).catch((error: unknown) => {
      io().stderr.write(`Deferred audit entries are still pending: ${messageOf(error)}\n`);
    });
  }
  const text =
    options.file === undefined ? await (await openAuditLog(options)).text() : await textOf(options.file, options.json);
  if (options.json) {
    io().stdout.write(text);
    return EXIT.ok;
  }
  const entries = text.split('\n').flatMap((line, at) => {
    const entry = line.trim() === '' ? [] : tryParseJson(line, listedSchema);
    if (entry !== undefined) return entry;
    throw new LatticeError('LEDGER_INVALID', `${options.file ?? 'The audit log'}, line ${at + 1}: not an audit entry.`);
  });
  const rows = entries.map(({ sequence, atMs, author, act, details }) => [
    String(sequence),
    new Date(atMs).toISOString(),
    author,
    act,
    JSON.stringify(details),
  ]);
  io().stdout.write(
    rows.length === 0
      ? 'The audit log is empty.\n'
      : `${table(['SEQ', 'TIME', 'AUTHOR', 'OPERATION', 'DETAILS'], rows)}\n`,
  );
  return EXIT.ok;
}

export async function auditRevoke({ name, ...options }: SiteOptions & { name: string }): Promise<number> {
  const sequence = await revokeAuthor(openSite(options), name);
  if (options.json) printJson({ revoked: name, sequence });
  else io().stdout.write(`Revoked the signing key of ${name} (entry ${sequence}).\n`);
  return EXIT.ok;
}

export interface VerifyOptions extends AuditOptions {
  /** The log's root public key, in hex. Defaults to the key derived from the site key. */
  rootKey?: string | undefined;
  /** The expected hash of the newest entry. Without it, truncation goes undetected. */
  headHash?: string | undefined;
}

/** Throws LEDGER_INVALID, naming the first bad entry. */
export async function auditVerify(options: VerifyOptions): Promise<number> {
  const { file, headHash } = options;
  const unfit = [options.rootKey, headHash].find((hex) => hex !== undefined && !/^[0-9a-f]{64}$/.test(hex));
  if (unfit !== undefined)
    throw new LatticeError('USAGE', `${unfit} is not a key or hash: expected 64 lowercase hex digits.`);
  const rootKey = options.rootKey ?? (await siteKeysOf(options.data).publicKeys()).auditRoot;
  const trust: Trust = { rootKey, ...(headHash === undefined ? {} : { headHash }) };
  const verdict = file === undefined ? await verifyOwn(options, trust) : await verifyAuditLogFile(file, trust);
  if (options.json) printJson(verdict);
  else if (verdict.ok) {
    io().stdout.write(`Verified ${verdict.count} entries; the head hash is ${verdict.headHash}.\n`);
  }
  if (verdict.ok) return EXIT.ok;
  if (!options.json) throw auditLogError(verdict);
  return EXIT.failed;
}

async function verifyOwn(options: AuditOptions, trust: Trust) {
  const { body } = await openAuditLog(options);
  return verifyAuditLogBytes(body as AsyncIterable<Uint8Array>, trust);
}

/** Streams the log from the first gateway that responds. */
async function openAuditLog(options: AuditOptions): Promise<Response> {
  const { caller, target } = openSite(options);
  for (let asked = 1; ; asked++) {
    const silent = new AbortController();
    const timer = DEPS.clock.setTimer(ANSWER_WITHIN_MS, () => silent.abort());
    try {
      return await caller.open(SITE.auditLog, {}, silent.signal);
    } catch (error) {
      const mayPass = codeOf(error) === 'COORDINATION_UNAVAILABLE' || codeOf(error) === 'COORDINATION_TIMEOUT';
      if (!mayPass || asked >= target.gateways.length) throw error;
    } finally {
      timer.cancel();
    }
  }
}

/** `isVerbatim` keeps the line ends and a byte order mark. */
async function textOf(file: string, isVerbatim: boolean): Promise<string> {
  try {
    const bytes = await readFile(file);
    return isVerbatim ? bytes.toString() : decodeText(bytes);
  } catch (cause) {
    throw new LatticeError('DATA_UNUSABLE', `${file}: ${messageOf(cause)}.`, { cause });
  }
}
