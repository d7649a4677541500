import type { GatewayStatus } from '../../../../core/protocol/index.ts';
import type { SiteFacts } from '../../../../core/protocol/verdict.ts';
import { PROBLEMS_PREFIX } from '../../../../gateway/features/notifications/index.ts';
import { Notifier } from '../../../../gateway/features/problems/index.ts';
import { CHECK_MS } from '../../../../gateway/features/problems/tracker.ts';
import { migratedEntries } from '../../../../migrations/kv.ts';
import { clusterStatus } from '../../../support/cluster-status.ts';

export type Reported = NonNullable<GatewayStatus['problems']>[number];
/** The findings by the id of the broker or gateway that reports them. */
export type Reports = Record<string, Reported[]>;

type Write = { op: string; key: string; value: string; range: { key?: string } };
type Event = { notification: { state: string; summary: string; atMs: number } };

const machines = { 'gateway-1': 'node-1', 'broker-1': 'node-1', 'gateway-2': 'node-2', 'broker-2': 'node-2' };

/** A notifier over a scripted survey. The contact's rule `faults` is firing for the automation `covered`. */
export function bench({ labels = {}, reword }: { labels?: Record<string, string>; reword?: () => string } = {}) {
  const records = new Map<string, { value?: string }>();
  const sent: Event['notification'][] = [];
  const state = { nowMs: 0, reports: {} as Reports, fullInDays: undefined as number | undefined };
  const rule = { name: 'faults', condition: { kind: 'automation fault' }, silences: [] };
  const alerts = new Map([['covered', { phase: 'firing', sinceMs: 0 }]]);
  const engine = {
    isActing: () => true,
    peers: () => [],
    mirror: { revision: 1, records, queue: new Map(), rules: new Map([[rule.name, rule]]), alertsOf: () => alerts },
    directory: { labelOf: (device: string) => ({ label: labels[device] }), entryOf: () => undefined },
    async notify(events: Event[], writes: Write[]) {
      sent.push(...events.map(({ notification }) => notification));
      for (const { op, key, value, range } of writes)
        op === 'put' ? records.set(key, { value }) : records.delete(range.key!);
    },
  };
  const partsOf = (kind: string) =>
    Object.entries(state.reports)
      .filter(([id]) => id.startsWith(kind))
      .map(([id, all]) => ({
        ...clusterStatus(),
        id,
        links: [],
        problems: all.map((each) => ({ ...each, reason: reword?.() ?? each.reason })),
      }));
  const survey = {
    run: async () => ({
      facts: { brokers: partsOf('broker'), gateways: partsOf('gateway') } as unknown as SiteFacts,
      nodes: [{ status: { id: 'gateway-1' }, fullInDays: state.fullInDays }],
      unheard: [],
    }),
  };
  const site = {
    config: { site: 'home', machines },
    clock: { wallMs: () => state.nowMs },
    devices: { labels: { load: () => {} } },
  };
  const service = { state: engine.mirror, naming: engine.directory, introduce: () => {} };
  const contacts = { siteContact: 'owner', toldContact: 'owner', targetsTo: () => ['contact/owner'] };
  const notifications = { host: engine, notify: engine.notify, contacts };
  const notifier = new Notifier(site as never, service as never, notifications as never, survey as never);
  /** Lets time pass while these findings are reported, and resolves with the messages sent meanwhile. */
  async function pass(minutes: number, reports: Reports | Reported[] = []): Promise<string[]> {
    const before = sent.length;
    state.reports = Array.isArray(reports) ? { 'gateway-1': reports } : reports;
    for (const endMs = state.nowMs + minutes * 60_000; state.nowMs < endMs; state.nowMs += CHECK_MS)
      await notifier.check();
    return sent.slice(before).map(({ summary }) => summary);
  }
  /** Stores a record of release 0.5.0, migrated. */
  function storeReleased(key: string, text: string, more?: object): void {
    const record = { key, text, part: 'gateway-1', state: 'open', sinceMs: 0, atMs: 0, returns: 0, isByRule: false };
    const stored = { key: `${PROBLEMS_PREFIX}told/${key}/0`, value: JSON.stringify({ ...record, ...more }) };
    records.set(stored.key, migratedEntries([stored])[0]!);
  }
  return { pass, sent, records, state, storeReleased };
}
