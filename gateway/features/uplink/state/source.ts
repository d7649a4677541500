import { repeat, type Timer } from '../../../../core/base/time/index.ts';
import { SECTION } from '../../../../core/hub/sections.ts';
import { CHECK_HEARTBEATS, ITEMS, STATE_LIMITS, timeIn } from '../../../../core/hub/state.ts';
import { StateSender } from '../../../../core/hub/state-sender.ts';
import type { SiteFigures } from '../../../../core/operations/sites.ts';
import type { GatewayStatus } from '../../../../core/protocol/index.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import { VERSION } from '../../../../core/version.ts';
import { type Finding, holdsFloatingAddress, type Needs } from '../../../wiring/index.ts';
import type { AlertService } from '../../alerts/index.ts';
import type { HistorySource } from '../history/source.ts';
import type { ReadingsSource } from '../readings/source.ts';
import { INTERVALS } from '../send-loop.ts';
import type { Outgoing, Source, SourceContext } from '../source.ts';
import { alertItems, deviceItems, type Encoded, eventItems } from './items.ts';
import { problemsOf } from './problems.ts';
import { HubClock } from './state-clock.ts';

const WATCH_MS = 1_000;
/** The device list is cached this long per device, so that a large site is not rescanned for every request. */
const CACHED_MS_PER_DEVICE = 100;

/** Replaces each nonzero number by its count of digits, so that "12 dropped" equals "13 dropped" and is not sent as a change. */
const outline = (value: unknown): string =>
  JSON.stringify(value).replace(/(?<![\w-])(?!0\b)\d+/g, (digits) => `#${digits.length}`);

type Given = Needs<
  'alerts' | 'authenticator' | 'devices' | 'livenessOf' | 'readings' | 'settings' | 'shards' | 'state' | 'status'
>;

/** Sends this node's view of the site: devices, firing alerts and problems. */
export class StateSource implements Source {
  readonly kind = SECTION.state;
  readonly #site: Given;
  readonly #context: SourceContext;
  readonly #sender = new StateSender();
  readonly #hubClock: HubClock;
  readonly #timer: Timer;
  #watched = { version: '', alerts: '' };
  #devices = { atMs: Number.NEGATIVE_INFINITY, items: [] as Encoded[] };
  #sent = { atMs: Number.NEGATIVE_INFINITY, figures: {} as SiteFigures, problems: [] as string[] };
  #omitted = 0;

  constructor(site: Given, context: SourceContext) {
    [this.#site, this.#context] = [site, context];
    this.#hubClock = new HubClock(site.clock);
    this.#timer = repeat(site.clock, WATCH_MS, () => this.#watch());
  }

  async next(bytesMax: number): Promise<Outgoing | undefined> {
    const [site, service, sent] = [this.#site, this.#alerts, this.#sent];
    const { intervalMs } = site.config.uplink;
    await site.devices.labels.load();
    // Alerts and settings that have not loaded yet must not be reported as none.
    if (!service?.state.revision || !site.shards.settings.hasCopy) return undefined;
    const [atMs, heartbeatMs] = [site.clock.monotonicMs(), INTERVALS.heartbeat * intervalMs];
    if (atMs - this.#devices.atMs >= Math.min(intervalMs / 2, CACHED_MS_PER_DEVICE * this.#devices.items.length))
      this.#devices = { atMs, items: await deviceItems(site) };
    const items = this.#limited([...alertItems(service, site), ...eventItems(service), ...this.#devices.items]);
    const [figures, status] = [this.#figures(), await site.status()];
    const found = (await problemsOf(site, status)).slice(0, STATE_LIMITS.problems);
    const isSame = JSON.stringify(figures) === JSON.stringify(sent.figures);
    const isDue =
      atMs - sent.atMs > (isSame ? CHECK_HEARTBEATS : 1) * heartbeatMs - intervalMs / 2 ||
      outline([figures, found]) !== outline([sent.figures, sent.problems]);
    const problems = isDue ? found : sent.problems;
    const timeZone = site.settings.state === 'unloaded' ? undefined : site.settings.current.timeZone;
    const isSendingHistory = this.#context.source<HistorySource>(SECTION.digests)?.isSending || undefined;
    const about = { version: VERSION, timeZone, heartbeatMs, nodes: service.gateways, isSendingHistory, problems };
    const differences = (status.problems ?? []).flatMap(({ subject, reason }) =>
      subject?.['aspect'] === 'uplink-differs' ? reason : [],
    );
    const holdsAddress = holdsFloatingAddress(site);
    items.set('about', JSON.stringify(ITEMS.about.parse({ ...about, differences, holdsAddress })));
    const piece = this.#sender.next(items, bytesMax, isDue ? figures : undefined);
    const onAck = (ack: Uint8Array): void => {
      const wasRight = !this.#hubClock.problem;
      this.#hubClock.note(timeIn(ack), atMs);
      if (wasRight && this.#hubClock.problem) this.#context.wake();
      if (isDue) this.#sent = { atMs, figures, problems };
      if (!piece?.onAck(ack)) this.#sent.atMs = Number.NEGATIVE_INFINITY;
    };
    return piece && { ...piece, onAck };
  }

  findings(): Finding[] {
    const { problem } = this.#hubClock;
    return [
      ...(problem ? [{ code: 'HUB_CLOCK_DIFFERS', reason: problem, subject: {} }] : []),
      ...(this.#omitted > 0
        ? [findingOf('HUB_OVER_QUOTA', { aspect: 'uplink-omitted' }, { count: this.#omitted })]
        : []),
    ];
  }

  status(): Partial<GatewayStatus> {
    return { uplink: { name: this.#context.name, readings: this.#figures() as Record<string, number> } };
  }

  stop(): void {
    this.#timer.cancel();
  }

  get #alerts(): AlertService | undefined {
    return this.#site.alerts();
  }

  #watch(): void {
    const service = this.#alerts;
    // Includes the last alert event's sequence number, since without a quorum alerts can change while the KV revision does not.
    const version = `${service?.state.revision} ${service?.state.head.sequence}`;
    if (service === undefined || version === this.#watched.version) return;
    const alerts = JSON.stringify([alertItems(service, this.#site), eventItems(service)]);
    if (alerts !== this.#watched.alerts) this.#context.wake();
    this.#watched = { version, alerts };
  }

  #figures(): SiteFigures {
    const counts = this.#context.source<ReadingsSource>(SECTION.live)?.counts();
    return counts ? { backlog: counts.backlog, sent: counts.sent, stored: counts.stored, missing: counts.missed } : {};
  }

  #limited(all: Encoded[]): Map<string, string> {
    const items = new Map<string, string>();
    let bytes = 0;
    for (const [key, json] of all.slice(0, STATE_LIMITS.items)) {
      if (json === undefined || Buffer.byteLength(json) > STATE_LIMITS.itemBytes) continue;
      bytes += json.length;
      if (bytes <= STATE_LIMITS.bytes) items.set(key, json);
    }
    this.#omitted = all.length - items.size;
    return items;
  }
}
