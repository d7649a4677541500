import { LatticeError } from '../../../core/errors/index.ts';
import {
  ADDED_RULES_MAX,
  type AddedRule,
  addedRuleSchema,
  bySpecificity,
  type DraftContext,
  draftRule,
  type Explanation,
  filterOf,
  type InputRule,
  type InputsConfig,
  UNREAD_LIMITS,
  type UnreadList,
  type UnreadTopic,
  unreadTest,
  unreadTopicSchema,
  withRules,
} from '../../../core/inputs/index.ts';
import type { AddRequest, AddResult, InputsView } from '../../../core/operations/inputs.ts';
import { filterMatches, type InputsQuery } from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { FeedClient } from '../../pipeline/feed/index.ts';

export interface SiteInputsOptions {
  config: InputsConfig;
  feed: Pick<FeedClient, 'request'>;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  /**
   * Asks each gateway for the undecoded topics of its shards. Brokers cannot identify these for accounts that use Home Assistant
   * discovery.
   */
  unreadAtGateways: (sampled: string | undefined) => Promise<UnreadList[]>;
  fieldsOf: DraftContext['fieldsOf'];
  explain: (message: { topic: string; payload: Buffer; account: string }, added: readonly InputRule[]) => Explanation;
}

type User = InputsQuery['user'];
/** Writes an audit entry, and then makes the change. */
type Audited = <T>(rule: InputRule, change: () => Promise<T>) => Promise<T>;

const TIMEOUT_MS = 3_000;
const PREVIEWS_MAX = 5;

export class SiteInputs {
  readonly #options: SiteInputsOptions;

  constructor(options: SiteInputsOptions) {
    this.#options = options;
  }

  async list(user: User): Promise<InputsView> {
    const { config } = this.#options;
    const { seen, ...view } = await this.#gather({ user });
    const isUnread = unreadTest(withRules(config, rulesOf(view)));
    return { configured: config.rules, ...view, unread: seen.filter(({ topic }) => isUnread(topic)) };
  }

  /** Throws USAGE, UNREACHABLE. */
  async add(user: User, request: AddRequest, audited: Audited): Promise<AddResult> {
    const { config, clock, fieldsOf, explain } = this.#options;
    const filter = filterOf(request.rule.topic);
    const sampled = filter.replace(/[^/]*\+[^/]*/g, '+');
    const site = await this.#gather({ user, sampled });
    const isSampled = ({ topic }: UnreadTopic): boolean => filterMatches(sampled, topic);
    const { sample } = request;
    if (sample !== undefined) {
      const { topic = filter.replace(/[+#]/g, 'x'), account = '' } = site.seen.find(isSampled) ?? {};
      site.seen = [{ topic, account, sample, count: 1, lastMs: 0 }, ...site.seen.filter((each) => !isSampled(each))];
    }
    const rule = draftRule(request.rule, { config, added: rulesOf(site), seen: site.seen, fieldsOf });
    const others = rulesOf(site).filter(({ topic }) => filterOf(topic) !== filter);
    if (others.length >= ADDED_RULES_MAX)
      throw new LatticeError('USAGE', `There are ${ADDED_RULES_MAX} rules. One with {device} can replace several.`);
    const added = [...others, rule].sort(bySpecificity);
    const isWhole = (text = ''): boolean => text === sample || Buffer.byteLength(text) < UNREAD_LIMITS.sampleBytesMax;
    const previews = site.seen
      .filter((each) => rule.format !== 'ignore' && isSampled(each) && isWhole(each.sample))
      .slice(0, PREVIEWS_MAX)
      .map(({ topic, account, sample = '' }) => {
        return { topic, result: explain({ topic, account, payload: Buffer.from(sample) }, added) };
      });
    const result = { rule, isReplacement: others.length < site.rules.length, previews, unreachable: site.unreachable };
    if (request.dryRun) return result;
    if (previews[0] !== undefined && previews.every(({ result }) => result.outcome === 'rejected')) {
      const { error, devices } = previews[0].result;
      const reason = (error ?? devices.find((each) => each.error)?.error)?.message;
      throw new LatticeError('USAGE', `This rule would reject the latest message: ${reason}`);
    }
    if (
      rule.pick &&
      previews.length > 0 &&
      previews.every(({ result }) => !result.devices.some(({ fields }) => fields))
    )
      throw new LatticeError('USAGE', `The latest message has none of the fields ${rule.pick.join(', ')}.`);
    const change = { filter, added: { rule, addedMs: Math.round(clock.wallMs()), by: user.username } };
    const { unreachable } = await audited(rule, () => this.#ask({ user, change }));
    return { ...result, unreachable };
  }

  /** Throws USAGE, UNREACHABLE. */
  async remove(user: User, topic: string, audited: Audited): Promise<{ rule: InputRule; unreachable: string[] }> {
    const filter = filterOf(topic);
    const rule = rulesOf(await this.#gather({ user })).find((each) => filterOf(each.topic) === filter);
    if (rule === undefined)
      throw new LatticeError('USAGE', `No rule was added for ${topic}; see \`lattice input list\`.`);
    const { unreachable } = await audited(rule, () => this.#ask({ user, change: { filter } }));
    return { rule, unreachable };
  }

  async #gather(query: InputsQuery) {
    const [{ answers, unreachable }, ofGateways] = await Promise.all([
      this.#ask(query),
      // Asks the gateways only for an operator, since they cannot filter topics by a reader's ACL as brokers do.
      query.user.role === 'operator' ? this.#options.unreadAtGateways(query.sampled) : [],
    ]);
    const all = answers.flatMap(({ rules }) => rules.flatMap((each) => addedRuleSchema.safeParse(each).data ?? []));
    const latest = new Map(all.sort((a, b) => a.addedMs - b.addedMs).map((each) => [filterOf(each.rule.topic), each]));
    const lists = [...answers, ...ofGateways];
    const topics = lists.flatMap((list) => list.topics.map((each) => unreadTopicSchema.parse(each)));
    topics.sort((a, b) => b.lastMs - a.lastMs);
    const seen = [...Map.groupBy(topics, ({ account, topic }) => `${account}\0${topic}`).values()].map((same) => {
      return { ...(same[0] as UnreadTopic), count: same.reduce((sum, { count }) => sum + count, 0) };
    });
    const rules = [...latest.values()].sort((a, b) => bySpecificity(a.rule, b.rule));
    return { rules, seen, omitted: lists.reduce((sum, { omitted }) => sum + omitted, 0), unreachable };
  }

  async #ask(inputs: InputsQuery) {
    const { feed } = this.#options;
    const listed = await feed.request({ type: 'origins' }, TIMEOUT_MS);
    const ids = listed.type === 'origins' ? listed.origins.map(({ id }) => id) : [];
    const results = await Promise.all(ids.map((origin) => feed.request({ type: 'state', origin, inputs }, TIMEOUT_MS)));
    const answers = results.filter((result) => result.type === 'inputs');
    if (answers.length === 0) throw new LatticeError('UNREACHABLE', 'No broker responded.');
    return { answers, unreachable: ids.filter((_, at) => !['inputs', 'otherSite'].includes(results[at]?.type ?? '')) };
  }
}

function rulesOf({ rules }: { rules: AddedRule[] }): InputRule[] {
  return rules.map(({ rule }) => rule);
}
