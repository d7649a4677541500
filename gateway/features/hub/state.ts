import { decodeJson } from '../../../core/base/bytes/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { waitAtMost } from '../../../core/base/time/index.ts';
import { SECTION } from '../../../core/hub/sections.ts';
import { stateSectionSchema, withTime } from '../../../core/hub/state.ts';
import type { HubMember } from '../../../core/operations/hub.ts';
import { SITE_HEALTHS, type SiteDetail, type SiteSummary } from '../../../core/operations/sites.ts';
import type { UnitSystem } from '../../../core/protocol/units/index.ts';
import { openSource, type SiteView } from '../../history/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { DescriptionChanges } from './description-changes.ts';
import { SiteDirectory } from './directory.ts';
import { describeHistory } from './eras.ts';
import { latestValues, withValues } from './latest-values.ts';
import { NodeStates } from './node-states.ts';
import { ANY_DEVICE, PastDescriptions } from './past-descriptions.ts';
import type { Branch, Receiver, ReceiverContext, Sender } from './receiver.ts';
import { RecordStore } from './records/store.ts';
import { recordsOf } from './records/view.ts';
import { shortfallsOf } from './site-view.ts';
import { TimeShare } from './time-share.ts';

const SYNC_TIMEOUT_MS = 10_000;
const LIST_TIMEOUT_MS = 5_000;
/** How long a live reading may take from a site to the hub's store. */
const TRANSIT_MS = 180_000;

type Given = Needs<'meshTime' | 'state' | 'store'>;

/** Receives the `state` section of each site's requests, which describes its devices and alerts, and answers queries about the sites. */
export class StateReceiver implements Receiver {
  readonly kind = SECTION.state;
  readonly directory: SiteDirectory;
  readonly changes: DescriptionChanges;
  openDeletion: ((from: Sender) => string) | undefined;
  readonly #site: Given;
  readonly #members: ReceiverContext['members'];
  readonly #nodes: NodeStates;
  readonly #past: PastDescriptions;
  readonly #share: TimeShare;

  constructor(site: Given, context: ReceiverContext) {
    const [{ clock }, { members }] = [site, context];
    [this.#site, this.#members, this.#nodes] = [site, members, new NodeStates(site.state.shared, clock)];
    this.#share = new TimeShare(clock);
    const problemsOf = (name: string): string[] => context.parts.flatMap((part) => part.problemsOf?.(name) ?? []);
    this.#past = new PastDescriptions(site.state.shared);
    this.directory = new SiteDirectory({ nodes: this.#nodes, past: this.#past, members, clock, problemsOf });
    const { shared } = site.state;
    this.changes = new DescriptionChanges({ shared, directory: this.directory, nodes: this.#nodes, past: this.#past });
  }

  get #knowsTime(): boolean {
    return this.#site.meshTime.isKnown && !this.#site.meshTime.mayBeBehind;
  }

  async onContact(from: Sender): Promise<void> {
    const { site, node, branch } = from;
    try {
      if (branch) await this.#enter(site, branch);
      this.#nodes.noteContact(site, node);
    } catch (error) {
      // Ignores a full CRDT state, which must not block the site's readings. `receive` also fails with STATE_FULL, and that is reported.
      if (codeOf(error) !== 'STATE_FULL') throw error;
    }
    await this.#share.run(site, () => this.#review(from));
  }

  async receive(from: Sender, body: Uint8Array): Promise<Uint8Array> {
    const { site, node, branch } = from;
    if (branch) await this.#enter(site, branch);
    const ack = await this.#share.run(site, () => {
      const section = stateSectionSchema.parse(decodeJson(body));
      const digest = this.#nodes.apply(site, node, section);
      this.#review(from);
      return section.time && this.#knowsTime ? withTime(digest, this.#site.clock.wallMs()) : digest;
    });
    await this.#site.state.shared.flushed(SYNC_TIMEOUT_MS);
    return ack;
  }

  problemsOf(site: string): string[] {
    return this.changes.full.has(site) ? ['The hub has no room to keep more earlier units and calibrations.'] : [];
  }

  /**
   * Records any changes in the site's description, such as its units. If the CRDT state is full, the site is added to `changes.full`
   * instead of failing its request, so that its alerts still arrive.
   */
  #review(from: Sender): void {
    this.directory.contentsOf(from.site);
    try {
      if (this.openDeletion) this.changes.note(from.site, this.openDeletion.bind(this, from));
    } catch (error) {
      if (codeOf(error) !== 'STATE_FULL') throw error;
      this.changes.full.add(from.site);
    }
  }

  /**
   * Records the site's branch: its history since the last reinstallation or restore. For a new branch, it first lists the devices that
   * already have stored readings. That query may fail or time out, so that a failing store does not hold up the site's alerts.
   */
  async #enter(site: string, branch: Branch): Promise<void> {
    let stored = [ANY_DEVICE];
    const list = async (): Promise<void> => {
      const { source, readers } = openSource({ site, store: this.#site.config.store, clock: this.#site.clock });
      stored = await source.devices().finally(() => readers.map((reader) => reader.close()));
    };
    if (this.#past.isNew(site, branch))
      await waitAtMost(
        this.#site.clock,
        LIST_TIMEOUT_MS,
        list().catch(() => {}),
      );
    this.directory.enter(site, branch, stored);
  }

  /** Worst first. */
  list(isWanted: (name: string) => boolean, units?: UnitSystem): SiteSummary[] {
    const rank = ({ health }: SiteSummary): number => SITE_HEALTHS.indexOf(health);
    return this.#members
      .list()
      .flatMap((member) => (isWanted(member.name) ? this.directory.describe(member, units).site : []))
      .sort((one, other) => rank(one) - rank(other) || other.firing - one.firing || (one.name < other.name ? -1 : 1));
  }

  async detail(member: HubMember, units?: UnitSystem): Promise<SiteDetail> {
    const [described, items] = [this.directory.describe(member, units), this.directory.devices(member.name)];
    const latest = await latestValues(this.#site, member.name, [...items.values()]).catch((error: unknown) => {
      this.#site.log.warn({ site: member.name, reason: messageOf(error) }, 'cannot read the latest values');
      described.problems.push("The hub's store did not return the latest values.");
      return new Map();
    });
    const { erasOf } = describeHistory(member.name, this.directory.descriptions(member.name));
    const arrivedMs = described.site.isStale ? Number.POSITIVE_INFINITY : this.#site.clock.wallMs() - TRANSIT_MS;
    const devices = [...items].map((item) => withValues(member.name, item, latest, arrivedMs, erasOf));
    return { ...described, devices: devices.sort((one, other) => (one.device < other.device ? -1 : 1)) };
  }

  view(member: HubMember): SiteView {
    const { name } = member;
    const { site: summary, timeZone } = this.directory.describe(member);
    if (timeZone === undefined || summary.health === 'unknown')
      throw new LatticeError('SETTINGS_NOT_LOADED', `${name} has not sent its time zone and units yet.`, {
        remedy: '`lattice hub sites` shows whether the site is in contact.',
      });
    const { clock, config, state } = this.#site;
    const warnings = shortfallsOf(summary, timeZone, this.directory.differencesOf(member.name));
    const view = {
      ...describeHistory(name, this.directory.descriptions(name)),
      timeZone,
      warnings,
      clock,
      store: config.store,
    };
    const records = recordsOf(new RecordStore(state.shared, name), view);
    return { ...view, records, prices: records.prices };
  }

  stop(): void {
    this.#nodes.stop();
  }
}
