import { Cache } from '../../../core/base/structures/index.ts';
import { fromOfflineFilter } from '../../topic-filters/index.ts';
import type { FederatedMessage } from '../port.ts';
import { SHARES_MAX } from '../wire/index.ts';
import type { OutflowOptions } from './outflow-options.ts';

/** A broker was chosen for a group's messages with these sequences, inclusive. */
interface Choice {
  broker: string;
  first: number;
  last: number;
  /** `groupsWithdrawn` at the time. */
  withdrawn: number;
}

type Options = Pick<OutflowOptions, 'interest' | 'outlet' | 'routes' | 'onDropped'>;

const GROUPS_MAX = 10_000;
const CHOICES_PER_GROUP_MAX = 64;
/** Limit on the total length of a message's share filters, as at its publication. */
const FILTER_CHARS_MAX = 64 * 1_024;
/** Limit on the share filters that are added to one journal record's messages, which must fit in one link frame. */
const ADDED_BYTES_MAX = 2.5 * 1_024 * 1_024;
/** Room for a share's other fields. */
const SHARE_BYTES = 8;

/**
 * Gives a message to the shared subscriptions that its origin did not know when it was published, as after a start while their members'
 * brokers were unreachable. The first such broker that the stream reaches gets the message. The choices are remembered until a restart, so
 * that a second broker with members does not get it too.
 */
export class LateShares {
  readonly #options: Options;
  /** By share filter. */
  readonly #choices = new Cache<string, Choice[]>(GROUPS_MAX);

  constructor(options: Options) {
    this.#options = options;
  }

  /** Completes the `shares` of a journal record's messages, which are about to be sent to `nodes`. Returns the bytes that this adds. */
  assign(messages: readonly FederatedMessage[], nodes: readonly string[]): number {
    const { interest, outlet, routes, onDropped } = this.#options;
    if (!interest.hasShares) return 0;
    let addedBytes = 0;
    let dropped: Map<string, number> | undefined;
    for (const message of messages) {
      const { topic, sequence = 0, isForShareOnly } = message;
      if (isForShareOnly) continue;
      for (const [advertised, members] of interest.routeOf(topic).shares) {
        const filter = fromOfflineFilter(advertised);
        const { shares = [] } = message;
        if (shares.some((share) => share.filter === filter)) continue;
        if (shares.reduce((chars, share) => chars + share.filter.length, filter.length) > FILTER_CHARS_MAX) break;
        const open = members.find((node) => nodes.includes(node) && outlet.allows(routes().nextHop(node) ?? '', topic));
        if (open === undefined) continue;
        const bytes = Buffer.byteLength(filter) + SHARE_BYTES;
        if (shares.length < SHARES_MAX && addedBytes + bytes <= ADDED_BYTES_MAX) {
          addedBytes += bytes;
          message.shares = [...shares, { filter, broker: this.choose(filter, sequence, open) }];
        } else {
          dropped ??= new Map();
          dropped.set(open, (dropped.get(open) ?? 0) + 1);
        }
      }
    }
    for (const [node, count] of dropped ?? []) onDropped(node, 'shares', count);
    return addedBytes;
  }

  /** The broker that gets a group's message: `broker`, unless another was chosen before. */
  choose(filter: string, sequence: number, broker: string): string {
    const choices = this.#choices.getOrInsertComputed(filter, (): Choice[] => []);
    const before = choices.findLastIndex(({ first }) => first <= sequence);
    const choice = choices[before];
    if (choice !== undefined && sequence <= choice.last) return choice.broker;
    // A broker that left the group in between has not had the messages since `last`, so the range must not grow over them.
    const withdrawn = this.#options.interest.groupsWithdrawn;
    if (choice?.broker === broker && choice.withdrawn === withdrawn) choice.last = sequence;
    else choices.splice(before + 1, 0, { broker, first: sequence, last: sequence, withdrawn });
    if (choices.length > CHOICES_PER_GROUP_MAX) choices.shift();
    return broker;
  }
}
