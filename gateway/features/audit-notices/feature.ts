import { ADMIN_USERNAME } from '../../../core/auth/index.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import { OnDemandTimer } from '../../../core/base/time/index.ts';
import type { AuditNotice } from '../../../core/site/accounts/index.ts';
import { auditLogOf } from '../../api/index.ts';
import { type AuditEntry, auditedTransaction, auditLogLines, HEAD_KEY } from '../../cluster/audit-log/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { voidInstallLine } from '../pi/feature.ts';

const SETTLE_MS = 50;
const RETRY_MS = 1_000;
/** So many of the latest entries are searched for one that a command has written itself. */
const RECENT_ENTRIES = 200;
const RECENT_MS = 120_000;

const NEEDS = ['admin', 'broker', 'cluster', 'collections', 'devices'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** On the leader, turns the brokers' and stores' notices (core/site/accounts/audit-notices.ts) into audit entries, at least once each. */
export const auditNotices = defineFeature({ name: 'audit-notices', needs: NEEDS, start });

function start(site: Given): Running {
  const [{ broker, clock, cluster, devices }, log] = [site, auditLogOf(site.admin)];
  let [isLeader, isBusy] = [false, false];
  const recentEntries = async (): Promise<AuditEntry[]> => {
    const { sequence = 0 } = JSON.parse((await log.group.get(HEAD_KEY))?.value ?? '{}');
    return Array.fromAsync(auditLogLines(log.group, Math.max(1, sequence - RECENT_ENTRIES)), (line) =>
      JSON.parse(line),
    );
  };
  /** By sequence number: the devices and brokers for which an entry has stood. It stands for one notice of each. */
  const used = new Map<number, Set<string>>();
  const isEntered = (notice: AuditNotice, recent: AuditEntry[]): boolean => {
    const key = `${notice.details['device']} ${notice.details['broker']}`;
    const entry = recent.find((each) => !used.get(each.sequence)?.has(key) && isFor(each, notice, devices.nameOf));
    if (entry) used.getOrInsertComputed(entry.sequence, () => new Set()).add(key);
    return entry !== undefined;
  };
  const record = async (): Promise<void> => {
    const notices = [...broker.notices].sort(([, a], [, b]) => a.details.performedMs - b.details.performedMs);
    const recent = await recentEntries();
    for (const sequence of used.keys()) if (sequence < (recent[0]?.sequence ?? 0)) used.delete(sequence);
    for (const [topic, notice] of notices) {
      if (!isLeader) return;
      await voidInstallLine(site, notice);
      // Only commands and gateways have the admin account, and they write their own entries.
      if (notice.details.by !== ADMIN_USERNAME && !isEntered(notice, recent)) await auditedTransaction(log, notice);
      broker.notices.delete(topic);
      await broker.publish(topic, '', true);
    }
  };
  const timer: OnDemandTimer = new OnDemandTimer(clock, SETTLE_MS, async () => {
    if (!isLeader || isBusy || broker.notices.size === 0) return;
    isBusy = true;
    await record().catch((error) => site.log.debug({ reason: messageOf(error) }, 'audit notices are deferred'));
    isBusy = false;
    if (isLeader && broker.notices.size > 0) retry.arm();
  });
  const retry: OnDemandTimer = new OnDemandTimer(clock, RETRY_MS, () => timer.arm());
  broker.onNotice = () => void (isLeader && timer.arm());
  const unsubscribe = cluster.agreement.onLeadership((token) => {
    isLeader = token !== undefined;
    broker.onNotice();
  });
  return {
    stop() {
      unsubscribe();
      isLeader = false;
      timer.cancel();
      retry.cancel();
    },
  };
}

/** Whether a command has written this entry for the change that a notice reports. */
function isFor(entry: AuditEntry, { act, details }: AuditNotice, nameOf: (own: string) => string): boolean {
  const { device, broker, issuedSince, by, performedMs } = details;
  const subjects: unknown[] = device === undefined ? [broker] : [device, nameOf(String(device))];
  const named = [entry.details['device'], entry.details['broker'], entry.details['devices']].flat();
  return (
    entry.act === act &&
    // A remote user's author name ends in the start of its key.
    entry.author.replace(/@[\da-f]{8}$/, '') === by &&
    entry.details['issuedSince'] === issuedSince &&
    Math.abs(entry.atMs - performedMs) < RECENT_MS &&
    named.some((each) => each !== undefined && subjects.includes(each))
  );
}
