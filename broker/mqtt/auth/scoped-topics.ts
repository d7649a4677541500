import { admitsScope, filtersOverlap, type ScopeView } from '../../../core/auth/index.ts';
import { SHADOWS } from '../../../core/operations/desired-state.ts';
import {
  BROKERS_TOPIC,
  entityDeviceFinder,
  HOME_ASSISTANT_STATUS_TOPIC,
  isStreamTopic,
  MESH_ROOT,
  MISSED_TOPIC,
  originalTopic,
  parseMeshTopic,
  streamTopic,
  TOPIC_KINDS,
} from '../../../core/protocol/index.ts';

const OPEN = [BROKERS_TOPIC, MISSED_TOPIC, HOME_ASSISTANT_STATUS_TOPIC];
/**
 * The topic kinds whose messages concern one device only, and which the HTTP API shows such a user too. Shadows follow its rule. Other
 * kinds belong to brokers and gateways, and may mention any device.
 */
const KINDS = TOPIC_KINDS.filter((kind) =>
  kind.startsWith('shadow/')
    ? admitsScope(SHADOWS.get.scope)
    : /^(state|backfill|decoded|availability|meta|gap|alert|removed)$/.test(kind),
);
const finders = new WeakMap<ScopeView, (topic: string) => string | undefined>();

/**
 * Decides which messages a user who is limited to some devices (the scope) may access. Payloads are never redacted: a message is either
 * delivered or withheld. Unrecognized topics are outside the scope.
 */
export class ScopedTopics {
  readonly #site: string;
  readonly #view: ScopeView | undefined;

  constructor(site: string, view: ScopeView | undefined) {
    this.#site = site;
    this.#view = view;
  }

  /** Whether a message is within the scope. Without `payload`, whether any message on the topic can be. */
  covers(topic: string, payload?: Buffer | string): boolean {
    const [view, source] = [this.#view, this.#sourceOf(topic, payload)];
    if (view === undefined || source === undefined) return OPEN.includes(topic);
    // A metric is hidden if its formula reads a device outside the scope. Assume that an `isComputed` topic carries such metrics. Other
    // topics carry them only for a virtual device, so search the payload for the metric's name.
    const isLeaked = (metric: string): boolean => source.isComputed || payload?.includes(`"${metric}"`) === true;
    return view.sees(source.device) && !view.hiddenMetrics(source.device).some(isLeaked);
  }

  /**
   * Why a subscription is refused, if it is. A filter for a device outside the scope is granted, but delivers nothing while it is outside.
   */
  refusalOf(filter: string): string | undefined {
    if (filter.startsWith('$share/')) return 'its group would lose the messages of the others';
    const source = this.#sourceOf(filter);
    if (source?.isComputed && this.#view?.hiddenMetrics(source.device).length)
      return 'this topic includes a formula that reads another';
    const ofDevices = KINDS.map((kind) => `${MESH_ROOT}/${this.#site}/+/${kind}`);
    const filtered = [...OPEN, ...ofDevices, streamTopic(this.#site), 'homeassistant/#'];
    return filtered.some((each) => filtersOverlap(each, filter)) ? undefined : 'this topic is not among theirs';
  }

  /** The present name of the topic's device, and whether its messages include the results of formulas. */
  #sourceOf(topic: string, payload?: Buffer | string): { device: string; isComputed: boolean } | undefined {
    const view = this.#view;
    if (view === undefined) return undefined;
    const mesh = parseMeshTopic(topic);
    if (mesh?.site === this.#site && KINDS.includes(mesh.kind))
      return { device: view.nameOf(mesh.device), isComputed: mesh.kind === 'decoded' || mesh.kind === 'alert' };
    if (isStreamTopic(topic)) {
      // Use the device's original name, since a rename may have given the name in a queued message's topic to another device.
      const [, site, name = ''] = (originalTopic(topic, payload) ?? topic).split('/');
      return site === this.#site ? { device: payload ? view.nameOf(name) : name, isComputed: true } : undefined;
    }
    if (!finders.has(view)) finders.set(view, entityDeviceFinder(this.#site, view.located));
    const device = finders.get(view)?.(topic);
    return device === undefined ? undefined : { device, isComputed: true };
  }
}
