import { rendezvousPick } from '../../../core/protocol/index.ts';
import type { ShareGroups, ShareTarget } from '../../persistence/state/index.ts';
import { fromOfflineFilter, toOfflineFilter } from '../../topic-filters/index.ts';

export interface ShareRouterOptions<S> {
  brokerId: string;
  /** Local members. */
  groups: ShareGroups<S>;
  clientIdOf: (subscriber: S) => string;
  isConnected: (subscriber: S) => boolean;
  /** A member's queued and in-flight messages. */
  loadOf: (subscriber: S) => number;
  /** For each advertised share filter that matches the topic, the other brokers that advertise it, sorted. */
  shareNodes: (topic: string) => ReadonlyMap<string, readonly string[]>;
}

/** A member to exclude because it has just left. */
export interface Except<S> {
  subscriber?: S;
}

const NONE: readonly ShareTarget[] = [];
/**
 * Limits on the groups per message and on their total filter length. They must fit in a journal record and a link frame, or the
 * message would block all later ones.
 */
const TARGETS_MAX = 256;
const TARGETS_CHARS_MAX = 64 * 1_024;

/**
 * Chooses one member of each matching share group, preferring: a connected local member (round robin, by load), a broker with a
 * connected member, an offline local member, a broker with an offline member. Rendezvous hashing of the group and a counter
 * spreads messages evenly across brokers. A remote broker picks its own member.
 */
export class ShareRouter<S> {
  readonly #options: ShareRouterOptions<S>;
  #choices = 0;

  constructor(options: ShareRouterOptions<S>) {
    this.#options = options;
  }

  /** One target per matching group. Cheap for topics without any. */
  targetsOf(topic: string): readonly ShareTarget[] {
    const { groups, shareNodes } = this.#options;
    const remote = shareNodes(topic);
    if (remote.size === 0 && groups.isEmpty) return NONE;
    const filters = new Set<string>();
    for (const { filter } of groups.match(topic)) filters.add(filter);
    for (const filter of remote.keys()) filters.add(fromOfflineFilter(filter));
    const targets: ShareTarget[] = [];
    let chars = 0;
    for (const filter of filters) {
      chars += filter.length;
      if (targets.length === TARGETS_MAX || chars > TARGETS_CHARS_MAX) break;
      const target = this.#targetOf(filter, remote, {});
      if (target !== undefined) targets.push(target);
    }
    return targets;
  }

  /** Whether any group matches the topic; for the hot path. */
  isShared(topic: string): boolean {
    const { groups, shareNodes } = this.#options;
    return shareNodes(topic).size > 0 || groups.match(topic).length > 0;
  }

  /** Undefined if the group has no eligible member. */
  targetOf(filter: string, topic: string, except: Except<S> = {}): ShareTarget | undefined {
    return this.#targetOf(filter, this.#options.shareNodes(topic), except);
  }

  /** Picks a local member for a message from another broker, preferring a connected one. */
  localTarget(filter: string, except: Except<S> = {}): ShareTarget | undefined {
    return this.#here(filter, true, except) ?? this.#here(filter, false, except);
  }

  /** Whether the group has another connected member, at any broker. */
  hasConnected(filter: string, topic: string, { subscriber }: Except<S>): boolean {
    const { groups, isConnected, shareNodes } = this.#options;
    const members = groups.get(filter)?.members ?? [];
    if (members.some((member) => member.subscriber !== subscriber && isConnected(member.subscriber))) return true;
    return (shareNodes(topic).get(filter)?.length ?? 0) > 0;
  }

  #targetOf(
    filter: string,
    remote: ReadonlyMap<string, readonly string[]>,
    except: Except<S>,
  ): ShareTarget | undefined {
    return (
      this.#here(filter, true, except) ??
      this.#elsewhere(filter, remote.get(filter)) ??
      this.#here(filter, false, except) ??
      this.#elsewhere(filter, remote.get(toOfflineFilter(filter)))
    );
  }

  #here(filter: string, connected: boolean, except: Except<S>): ShareTarget | undefined {
    const { brokerId, groups, clientIdOf, isConnected, loadOf } = this.#options;
    const fits = (subscriber: S): boolean => subscriber !== except.subscriber && isConnected(subscriber) === connected;
    const member = groups.get(filter)?.pick(fits, loadOf);
    return member === undefined ? undefined : { filter, broker: brokerId, clientId: clientIdOf(member.subscriber) };
  }

  #elsewhere(filter: string, brokers: readonly string[] | undefined): ShareTarget | undefined {
    if (brokers === undefined || brokers.length === 0) return undefined;
    const broker = rendezvousPick(`${filter}\0${this.#choices++}`, brokers);
    return broker === undefined ? undefined : { filter, broker };
  }
}
