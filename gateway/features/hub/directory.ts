import { type Clock, DAY_MS } from '../../../core/base/time/index.ts';
import { CHECK_HEARTBEATS, type Item } from '../../../core/hub/state.ts';
import type { HubMember } from '../../../core/operations/hub.ts';
import type { SiteContacts, SiteDetail, SiteFigures, SiteSummary } from '../../../core/operations/sites.ts';
import { ALERT_SEVERITIES } from '../../../core/protocol/alerts/alert-selection.ts';
import type { UnitSystem } from '../../../core/protocol/units/index.ts';
import type { Descriptions } from './eras.ts';
import type { NodeState, NodeStates } from './node-states.ts';
import type { PastDescriptions } from './past-descriptions.ts';
import type { Branch, ReceiverContext } from './receiver.ts';

/** The heartbeat interval that is assumed for a node that has not reported its own. */
const HEARTBEAT_MS = 240_000;
/** A node is silent after this many heartbeat intervals, which leaves time to retry a failed request. */
const SILENT_HEARTBEATS = 1.5;
const DROP_SHOWN_MS = 30 * DAY_MS;

export interface DirectoryOptions {
  nodes: NodeStates;
  past: PastDescriptions;
  members: ReceiverContext['members'];
  clock: Clock;
  /** The problems that the hub itself finds with a site. */
  problemsOf?: (site: string) => string[];
}

interface Contents extends Pick<SiteSummary, 'devices' | 'offline'> {
  revisions: string;
  alerts: Item<'alert'>[];
  problems: string[];
}

const silentMsOf = (node?: NodeState): number => SILENT_HEARTBEATS * (node?.about?.heartbeatMs ?? HEARTBEAT_MS);

/**
 * Whether the hub's copy of a node's state was up to date at the node's last contact. A node sends a state report at least every
 * CHECK_HEARTBEATS heartbeats, so the copy is outdated if the last report (`wholeMs`) came twice that long before the contact.
 */
const isCurrent = ({ about, contactMs, wholeMs = 0 }: NodeState): boolean =>
  about !== undefined && contactMs - wholeMs < 2 * CHECK_HEARTBEATS * about.heartbeatMs;

/** The one place to look up a connected site. It merges the reports of the site's nodes, so that the site needs no leader. */
export class SiteDirectory {
  readonly #options: DirectoryOptions;
  readonly #startedMs: number;
  /** Each site's device count, alerts and problems, cached so that listing all sites does not parse every device's JSON. */
  readonly #contents = new Map<string, Contents>();
  /** By site: the monotonic time since which it has been contacting the hub without an up-to-date state report from any of its nodes. */
  readonly #statelessMs = new Map<string, number>();

  constructor(options: DirectoryOptions) {
    this.#options = options;
    this.#startedMs = options.clock.monotonicMs();
  }

  /** Includes the invited and the revoked sites, as does `has`. */
  names(): string[] {
    return this.#options.members.list().map(({ name }) => name);
  }

  has(site: string): boolean {
    return this.#options.members.get(site) !== undefined;
  }

  timeZone(site: string): string | undefined {
    return this.presentZone(site) ?? this.#options.past.lastTimeZone(site);
  }

  /** The site's time zone. Undefined until the site has sent its whole state since it was last connected, reinstalled or restored. */
  presentZone(site: string): string | undefined {
    const whole = this.#options.nodes.of(site).filter(({ wholeMs }) => wholeMs !== undefined);
    return whole.findLast(({ about }) => about?.timeZone)?.about?.timeZone;
  }

  /**
   * Records the site's current branch: its history since the last reinstallation or restore. If the branch has changed, archives the site's
   * previous description and forgets its nodes. `stored` lists the devices that have readings. Throws STATE_FULL.
   */
  enter(site: string, branch: Branch, stored: string[] = []): void {
    const { past, nodes, clock } = this.#options;
    const last = () => (this.presentZone(site) ? { ...this.descriptions(site), stored } : undefined);
    if (past.enter(site, branch, clock.wallMs(), last)) nodes.forget(site);
  }

  /** The site's present and past descriptions. Until a reinstalled or restored site has sent its own, the previous one is used. */
  descriptions(site: string): Descriptions {
    const devices = this.presentZone(site) ? this.allDevices(site) : undefined;
    const past = this.#options.past.of(site, devices);
    return { timeZone: this.timeZone(site) ?? 'UTC', devices: devices ?? past[0]?.devices ?? new Map(), past };
  }

  /** A cache key that changes whenever the site's device descriptions may have changed. */
  revision(site: string): string {
    const revisions = this.#reporting(site).map(({ revision }) => revision);
    return `${revisions.sort()} ${this.#options.past.head(site)?.reverts}`;
  }

  /** The devices that have reported, by name. */
  devices(site: string): Map<string, Item<'device'>> {
    return new Map([...this.allDevices(site)].filter(([, { isHistoryOnly }]) => !isHistoryOnly));
  }

  /** All devices, including those with only imported history. If nodes disagree, as in a partition, `online` wins over `silent`. */
  allDevices(site: string): Map<string, Item<'device'>> {
    const devices = new Map<string, Item<'device'>>();
    for (const node of this.#reporting(site).sort((one, other) => one.revision - other.revision)) {
      for (const [name, item] of this.#options.nodes.items(node, 'device'))
        if (item.isHistoryOnly ? !devices.has(name) : item.state !== 'silent' || devices.get(name)?.state !== 'online')
          devices.set(name, item);
    }
    return devices;
  }

  /**
   * For each connected site, the time since its last contact and its firing alerts. The `site silent` and `site alert` rules evaluate
   * these.
   */
  contacts(): SiteContacts {
    const { members, clock } = this.#options;
    const listenedMs = clock.monotonicMs() - this.#startedMs;
    const connected = members
      .list()
      .filter(({ state, wasConnected }) => state === 'connected' || (state === 'invited' && wasConnected));
    return new Map(
      connected.map((member) => [
        member.name,
        { ...this.#silence(member), listenedMs, alerts: () => this.#alerts(member) },
      ]),
    );
  }

  /** A site's firing alerts. The alerts of a silent or outdated node are ignored while another node has reported a newer state. */
  #alerts(member: HubMember) {
    const [{ nodes, past, clock }, { quietMs, limitMs }] = [this.#options, this.#silence(member)];
    const reporting = this.#reporting(member.name);
    const reportedMs = Math.max(...reporting.map(({ wholeMs = 0 }) => wholeMs));
    const counts = (node: NodeState): boolean =>
      (reporting.includes(node) && isCurrent(node)) || (node.wholeMs ?? node.contactMs) >= reportedMs;
    const all = nodes
      .of(member.name)
      .filter(counts)
      .sort((one, other) => one.revision - other.revision);
    const nowMs = clock.monotonicMs();
    const [isHeard, hasState] = [quietMs < Math.min(limitMs, nowMs - this.#startedMs), reporting.some(isCurrent)];
    if (!isHeard || hasState) this.#statelessMs.delete(member.name);
    else if (!this.#statelessMs.has(member.name)) this.#statelessMs.set(member.name, nowMs);
    return {
      firing: new Map(all.flatMap((node) => nodes.alertsOf(node))),
      events: all.flatMap((node) => nodes.eventsOf(node)),
      unreadable: all.flatMap((node) => nodes.unreadableAlertsOf(node)),
      statelessMs: nowMs - (this.#statelessMs.get(member.name) ?? nowMs),
      generation: past.head(member.name)?.generation ?? 0,
      isCurrent: isHeard && hasState,
    };
  }

  /** How long a site has been out of contact (`quietMs`), and the duration after which it counts as silent (`limitMs`). */
  #silence({ name, connectedMs = 0 }: HubMember): { quietMs: number; limitMs: number } {
    const { nodes, clock } = this.#options;
    const last = nodes.of(name).at(-1);
    const quietMs = last ? clock.monotonicMs() - last.heardMs : Math.abs(clock.wallMs() - connectedMs);
    return { quietMs, limitMs: silentMsOf(last) };
  }

  describe(member: HubMember, units: UnitSystem = 'metric'): Omit<SiteDetail, 'devices'> {
    const { name, state } = member;
    const [all, reporting, contents] = [this.#options.nodes.of(name), this.#reporting(name), this.contentsOf(name)];
    const figures: SiteFigures = {};
    for (const [key, value] of all.flatMap((node) => Object.entries(node.figures ?? {})) as [
      keyof SiteFigures,
      number,
    ][])
      figures[key] = (figures[key] ?? 0) + value;
    const { quietMs, limitMs } = this.#silence(member);
    const isStale = state !== 'connected' || quietMs >= limitMs;
    const lost = all.filter((node) => !reporting.includes(node)).map(({ node }) => `${node} does not reach the hub.`);
    const isSendingHistory = reporting.some(({ about }) => about?.isSendingHistory) || undefined;
    const unsent = (figures.backlog ?? 0) + (figures.missing ?? 0);
    const problems = [...this.#problemsAtHub(name), ...contents.problems, ...lost];
    if (unsent > 0) problems.push(`${unsent} ${unsent === 1 ? 'reading has' : 'readings have'} yet to reach the hub.`);
    if (isSendingHistory) problems.push('Earlier readings or edits have yet to reach the hub.');
    const alerts = contents.alerts.map(({ texts, isAsFired: _, ...alert }) => ({
      ...alert,
      state: 'firing' as const,
      text: texts?.[units] ?? alert.text,
    }));
    let health: SiteSummary['health'] = reporting.some(isCurrent) ? 'ok' : 'unknown';
    if (problems.length > 0 || alerts.some(({ severity }) => severity !== 'info')) health = 'warning';
    if (alerts.some(({ severity, isSilenced }) => severity === 'critical' && !isSilenced)) health = 'alert';
    if (isStale) health = state === 'connected' ? 'silent' : state;
    const [first] = contents.alerts;
    const needsAsOf = first?.value !== undefined && !first.isAsFired;
    const worst = alerts[0] && `${alerts[0].text}${needsAsOf ? ' (when it fired)' : ''}`;
    const headline = health === 'alert' ? worst : (problems[0] ?? worst);
    const counts = { devices: contents.devices, offline: contents.offline, firing: alerts.length };
    return {
      site: {
        name,
        health,
        isStale,
        lastContactMs: all.at(-1)?.contactMs,
        headline,
        isSendingHistory,
        ...counts,
        ...figures,
      },
      timeZone: this.timeZone(name),
      nodes: all.map((each) => ({
        node: each.node,
        version: each.about?.version,
        lastContactMs: each.contactMs,
        isStale: isStale || !reporting.includes(each),
      })),
      problems,
      alerts,
    };
  }

  /** The site's reports that its readings differ from the hub's. */
  differencesOf(site: string): string[] {
    return [...new Set(this.#reporting(site).flatMap(({ about }) => about?.differences ?? []))];
  }

  #problemsAtHub(site: string): string[] {
    const { problemsOf, past, clock } = this.#options;
    const problems = [...(problemsOf?.(site) ?? [])];
    if (clock.wallMs() - (past.head(site)?.droppedMs ?? Number.NEGATIVE_INFINITY) < DROP_SHOWN_MS)
      problems.push('The hub had no room for the units and labels from before the last reinstallation or restore.');
    return problems;
  }

  /** The nodes that were not silent at the site's last contact. */
  #reporting(site: string): NodeState[] {
    const all = this.#options.nodes.of(site);
    return all.filter((node) => node.heardMs + silentMsOf(node) >= (all.at(-1) as NodeState).heardMs);
  }

  /**
   * A cached summary of a site's devices, alerts and problems. Call it when a site reports, to warm the cache for the list of all sites.
   */
  contentsOf(site: string): Contents {
    const [revisions, known] = [this.revision(site), this.#contents.get(site)];
    if (known?.revisions === revisions) return known;
    const [{ nodes }, reporting, devices] = [this.#options, this.#reporting(site), this.devices(site)];
    const alerts = new Map(reporting.flatMap((node) => nodes.alertsOf(node)));
    const offline = [...devices].flatMap(([name, { state, label }]) => (state === 'online' ? [] : (label ?? name)));
    const problems = [...new Set(reporting.flatMap(({ about }) => about?.problems ?? []))];
    const holders = reporting.filter(({ about }) => about?.holdsAddress).length;
    if (holders !== 1 && reporting.some(({ about }) => about?.holdsAddress !== undefined))
      problems.push(`${holders === 0 ? 'No node in contact holds' : 'Several nodes hold'} the floating address.`);
    if (offline.length > 0)
      problems.push(`${offline[0]} ${offline.length > 1 ? `and ${offline.length - 1} more are` : 'is'} not reporting.`);
    if (reporting.some((node) => nodes.hasInvalid(node)))
      problems.push('The hub cannot read some devices or alerts of this site. Upgrade the hub.');
    const rank = (alert: Item<'alert'>): number =>
      2 * ALERT_SEVERITIES.indexOf(alert.severity) + Number(alert.isSilenced);
    const sorted = [...alerts.values()].sort((one, other) => rank(one) - rank(other) || other.sinceMs - one.sinceMs);
    const contents = { revisions, devices: devices.size, offline: offline.length, alerts: sorted, problems };
    this.#contents.set(site, contents);
    return contents;
  }
}
