import { messageOf } from '../../../core/base/errors/index.ts';
import { OnDemandTimer } from '../../../core/base/time/index.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { certificateExpiryMs, EXPIRY_WARNING_MS } from '../../../core/site/accounts/index.ts';
import { auditedExpiriesMs } from '../../../migrations/certificates.ts';
import { changeAccount } from '../../admin/index.ts';
import { auditLogLines } from '../../cluster/audit-log/index.ts';
import { brokersOf } from '../../config.ts';
import { defineFeature, type Finding, type Needs, type Running } from '../../wiring/index.ts';

const LISTED_MAX = 5;
const LOOK_UP_AFTER_MS = 10_000;
const ADVICE = ' Renew with `lattice device rotate NAME --certificate`; `lattice device list` shows every date.';

const NEEDS = ['authenticator', 'cluster', 'devices'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Reports the devices' client certificates that have expired or soon will, as one problem. It has no work without certificates. */
export const certificates = defineFeature({ name: 'certificates', needs: NEEDS, start });

function start(site: Given): Running {
  const { clock, log, devices } = site;
  const { directory } = site.authenticator;
  const [expiriesMs, unknown] = [new Map<string, number>(), new Set<string>()];
  const lookUp: OnDemandTimer = new OnDemandTimer(clock, LOOK_UP_AFTER_MS, async () => {
    const names = [...unknown];
    unknown.clear();
    try {
      await recordAuditedExpiries(site, names);
    } catch (error) {
      log.debug({ reason: messageOf(error) }, 'could not look up when certificates expire; retrying');
      for (const name of names) note(name);
    }
  });
  const note = (name: string): void => {
    const expiresMs = certificateExpiryMs(directory, name);
    expiriesMs.delete(name);
    unknown.delete(name);
    if (typeof expiresMs === 'number') expiriesMs.set(name, expiresMs);
    if (expiresMs !== 'unknown') return;
    unknown.add(name);
    lookUp.arm();
  };
  for (const name of directory.records.keys()) note(name);
  directory.onChange(note);

  const findings = (): Finding[] => {
    const nowMs = clock.wallMs();
    const due = [...expiriesMs].filter(([, atMs]) => atMs - nowMs <= EXPIRY_WARNING_MS);
    const [first] = due.sort(([a, aMs], [b, bMs]) => aMs - bMs || (a < b ? -1 : 1));
    if (first === undefined) return [];
    const names = due.slice(0, LISTED_MAX).map(([name]) => devices.nameOf(name));
    const expired = due.filter(([, atMs]) => atMs < nowMs);
    const values = {
      count: due.length,
      expired: expired.length,
      worsenedMs: Math.max((due.at(-1) ?? first)[1] - EXPIRY_WARNING_MS, expired.at(-1)?.[1] ?? 0),
      names: names.join(', ') + (due.length > LISTED_MAX ? ' and more' : ''),
      date: new Date(first[1]).toISOString().slice(0, 10),
    };
    return [findingOf('CERTIFICATE_EXPIRING', {}, values, ADVICE)];
  };
  return { findings, stop: () => lookUp.cancel() };
}

/** Dates the certificates of `devices`, whose accounts have no expiry for them, from the audit log. */
async function recordAuditedExpiries({ config, cluster, authenticator }: Given, devices: string[]): Promise<void> {
  if (devices.length === 0) return;
  const { directory } = authenticator;
  const records = devices.map((device) => [device, directory.records.get(device)] as const);
  const expiriesMs = await auditedExpiriesMs(auditLogLines(cluster.agreement.coordinator));
  for (const [device, record] of records) {
    const atMs = expiriesMs.get(device);
    if (!atMs || record?.issue === undefined || certificateExpiryMs(directory, device) !== 'unknown') continue;
    // Raises the account's version by only 1 ms, so that any concurrent change wins over this write.
    const dated = { ...record, certificateExpiry: { issue: record.issue, atMs }, updatedMs: record.updatedMs + 1 };
    await changeAccount({ ...config, brokers: brokersOf(config.broker) }, device, dated);
  }
}
