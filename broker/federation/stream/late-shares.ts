import { Cache, getOrCreate } from '../../../core/structures/index.ts';
import { fromOfflineFilter } from '../../topic-filters/index.ts';
import type { FederatedMessage } from '../port.ts';
import type { OutflowOptions } from './outflow-options.ts';

/** A broker was chosen for a group's messages with these sequences, inclusive. */
interface Choice {
  broker: string;
  first: number;
  last: number;
}

const GROUPS_MAX = 10_000;
const CHOICES_PER_GROUP_MAX = 64;
/** Limit on the total length of a message's share filters, which must fit in a link frame. */
const FILTER_CHARS_MAX = 64 * 1_024;

/**
 * Gives a message to the shared subscriptions that its origin did not know when it was published, as after a start while their members'
 * brokers were unreachable. The first such broker that the stream reaches gets the message. The choices are remembered until a restart, so
 * that a second broker with members does not get it too.
 */
export class LateShares {
  readonly #options: Pick<OutflowOptions, 'interest' | 'outlet' | 'routes'>;
  /** By share filter. */
  readonly #choices = new Cache<string, Choice[]>(GROUPS_MAX);

  constructor(options: Pick<OutflowOptions, 'interest' | 'outlet' | 'routes'>) {
    this.#options = options;
  }

  /** Completes the `shares` of messages that are about to be sent to `nodes`. */
  assign(messages: readonly FederatedMessage[], nodes: readonly string[]): void {
    const { interest, outlet, routes } = this.#options;
    if (!interest.hasShares) return;
    for (const message of messages) {
      const { topic, sequence = 0, isForShareOnly } = message;
      if (isForShareOnly) continue;
      for (const [advertised, members] of interest.routeOf(topic).shares) {
        const filter = fromOfflineFilter(advertised);
        const { shares = [] } = message;
        if (shares.some((share) => share.filter === filter)) continue;
        if (shares.reduce((chars, share) => chars + share.filter.length, filter.length) > FILTER_CHARS_MAX) break;
        const open = members.find((node) => nodes.includes(node) && outlet.allows(routes().nextHop(node) ?? '', topic));
        if (open !== undefined) message.shares = [...shares, { filter, broker: this.#choose(filter, sequence, open) }];
      }
    }
  }

  #choose(filter: string, sequence: number, broker: string): string {
    const choices = getOrCreate(this.#choices, filter, (): Choice[] => []);
    const before = choices.findLastIndex(({ first }) => first <= sequence);
    const choice = choices[before];
    if (choice !== undefined && sequence <= choice.last) return choice.broker;
    if (choice?.broker === broker) choice.last = sequence;
    else choices.splice(before + 1, 0, { broker, first: sequence, last: sequence });
    if (choices.length > CHOICES_PER_GROUP_MAX) choices.shift();
    return broker;
  }
}
