import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import {
  ADDED_RULES_MAX,
  type AddedRule,
  addedRuleSchema,
  BINARY_FORMATS,
  bySpecificity,
  type DraftContext,
  draftRule,
  type Explanation,
  filterOf,
  type InputRule,
  type InputsConfig,
  sampleOf,
  sampleText,
  UNREAD_LIMITS,
  type UnreadList,
  type UnreadTopic,
  unreadTest,
  unreadTopicSchema,
  withRules,
} from '../../../core/inputs/index.ts';
import { hasDigest, jsonBytes, sourceOf, withoutSource } from '../../../core/inputs/sources.ts';
import type { AddRequest, AddResult, InputsView } from '../../../core/operations/inputs.ts';
import { filterMatches, type InputMessage, type InputsQuery } from '../../../core/protocol/index.ts';
import { refuseMasked } from '../../api/write-back.ts';
import { assertRevision, revisionOf } from '../../collections/index.ts';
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
  explain: (message: InputMessage, added: readonly InputRule[]) => Explanation;
}

type User = InputsQuery['user'];
/** Writes an audit entry, and then makes the change. The rule has the digest of its source. */
type Audited = <T>(rule: InputRule, change: () => Promise<T>) => Promise<T>;

const TIMEOUT_MS = 3_000;
const PREVIEWS_MAX = 5;
/** The rules and their replaced versions must fit one journal record. */
const RULES_BYTES_MAX = 2 * 1_024 * 1_024;
/** A larger change does not fit a feed request over a broker link, and reaches the other brokers by replication alone. */
const RELAYED_BYTES_MAX = 224 * 1_024;

export class SiteInputs {
  readonly #options: SiteInputsOptions;

  constructor(options: SiteInputsOptions) {
    this.#options = options;
  }

  async list(user: User, withSources = false): Promise<InputsView> {
    const { config } = this.#options;
    const { seen, recent, ...view } = await this.#gather({ user, withSources });
    const isUnread = unreadTest(withRules(config, rulesOf(view)));
    const unread = seen.flatMap((each) =>
      isUnread(each.topic) ? { ...each, ...(each.sampleBase64 && { sample: sampleText(each) }) } : [],
    );
    const rules = view.rules.map((each) => ({ ...each, revision: ruleRevision(each.rule) }));
    return { configured: withSources ? config.rules : config.rules.map(withoutSource), ...view, rules, unread };
  }

  /** Throws USAGE, UNREACHABLE. */
  async add(user: User, request: AddRequest, audited: Audited, revision?: string): Promise<AddResult> {
    const { config, clock, fieldsOf, explain } = this.#options;
    const filter = filterOf(request.rule.topic);
    const sampled = filter.replace(/[^/]*\+[^/]*/g, '+');
    let site = await this.#gather({ user, sampled, withSources: true });
    const isSampled = ({ topic }: UnreadTopic): boolean => filterMatches(sampled, topic);
    const isWhole = (each: UnreadTopic): boolean => bytesOf(each).length < UNREAD_LIMITS.sampleBytesMax;
    const others = rulesOf(site).filter(({ topic }) => filterOf(topic) !== filter);
    const former = rulesOf(site).find(({ topic }) => filterOf(topic) === filter);
    assertRevision(revision, ruleRevision(former));
    for (const key of ['codec', 'proto'] as const)
      if (String(request.rule[key]).startsWith('sha256:'))
        request.rule[key] =
          former && withoutSource(former)[key] === request.rule[key]
            ? former[key]
            : refuseMasked(key, 'Read the rule from /inputs/sources.');
    const { codec, proto, format } = { ...former, ...request.rule };
    const isBinary = Boolean(codec ?? proto) || BINARY_FORMATS.includes(format as string);
    if (isBinary) site = { ...(await this.#gather({ user, sampled, pattern: request.rule.topic })), rules: site.rules };
    const isFrame = isBinary && request.sampleBase64 !== undefined;
    let seen = isBinary ? [...site.seen, ...site.recent].sort((a, b) => b.lastMs - a.lastMs) : site.seen;
    let messages = seen.filter((each) => isSampled(each) && (each.count === 0 || isWhole(each)));
    if ((request.sample ?? request.sampleBase64) !== undefined) {
      const { topic = filter.replace(/[+#]/g, 'x'), account = '' } = seen.find(isSampled) ?? {};
      messages = [{ topic, account, ...sampleOf(bytesOf(request)), count: 1, lastMs: Math.round(clock.wallMs()) }];
      // A sample's bytes do not show how the device encodes them, and its text does so only for want of a real message.
      if (!isBinary || !(isFrame || seen.some(isSampled)))
        seen = [...messages, ...seen.filter((each) => !isSampled(each))];
    }
    const rule = draftRule(request.rule, { config, added: rulesOf(site), seen, fieldsOf }, request.exact);
    if (others.length >= ADDED_RULES_MAX)
      throw new LatticeError('USAGE', `There are ${ADDED_RULES_MAX} rules. One with {device} can replace several.`);
    const added = [...others, rule].sort(bySpecificity);
    if (sourceOf(rule)) checkCodecsFit(added);
    const previews = (rule.format === 'ignore' ? [] : previewed(messages)).map((each) => {
      const { topic, account, lastMs: receivedMs } = each;
      const rules = added.map((one) => (isFrame && one === rule ? { ...rule, encoding: 'raw' as const } : one));
      const result = explain({ topic, account, receivedMs, payload: bytesOf(each) }, rules);
      return { topic, sample: sampleText(each), result };
    });
    const shown = withoutSource(rule);
    const result = { rule: shown, isReplacement: former !== undefined, previews, unreachable: site.unreachable };
    if (request.dryRun) return result;
    // The journal's messages never prevent a change: they may be the faulty ones, and a dead letter can be replayed.
    const checked = messages[0]?.count ? previews : [];
    if (checked[0] !== undefined && checked.every(({ result }) => result.outcome === 'rejected')) {
      const { error, devices } = checked[0].result;
      const reason = (error ?? devices.find((each) => each.error)?.error)?.message;
      throw new LatticeError('USAGE', `This rule would reject the latest message: ${reason}`);
    }
    if (rule.pick && checked.length > 0 && checked.every(({ result }) => !result.devices.some(({ fields }) => fields)))
      throw new LatticeError('USAGE', `The latest message has none of the fields ${rule.pick.join(', ')}.`);
    const change = { filter, added: { rule, addedMs: Math.round(clock.wallMs()), by: user.username } };
    const { unreachable } = await audited(shown, () => this.#ask({ user, change }));
    return { ...result, unreachable };
  }

  /** Throws USAGE, UNREACHABLE. */
  async remove(user: User, topic: string, audited: Audited, revision?: string) {
    const filter = filterOf(topic);
    const rule = rulesOf(await this.#gather({ user })).find((each) => filterOf(each.topic) === filter);
    assertRevision(revision, ruleRevision(rule));
    if (rule === undefined)
      throw new LatticeError('USAGE', `No rule was added for ${topic}; see \`lattice input list\`.`);
    const { unreachable } = await audited(rule, () => this.#ask({ user, change: { filter } }));
    return { rule, unreachable };
  }

  async #gather(query: InputsQuery) {
    const [{ answers, ...nodes }, ofGateways] = await Promise.all([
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
    const recent = answers.flatMap(({ recent = [] }) => recent.map((each) => unreadTopicSchema.parse(each)));
    return { rules, seen, recent, omitted: lists.reduce((sum, { omitted }) => sum + omitted, 0), ...nodes };
  }

  async #ask(inputs: InputsQuery) {
    const { feed } = this.#options;
    const listed = await feed.request({ type: 'origins' }, TIMEOUT_MS);
    const ids = listed.type === 'origins' ? listed.origins.map(({ id }) => id) : [];
    const relayed = jsonBytes(inputs) > RELAYED_BYTES_MAX ? { user: inputs.user } : inputs;
    const results = await Promise.all(
      ids.map((origin, at) =>
        feed.request({ type: 'inputs', origin, inputs: at === 0 ? inputs : relayed }, TIMEOUT_MS),
      ),
    );
    const answers = results.filter((result) => result.type === 'inputs');
    if ((relayed === inputs ? answers[0] : results[0])?.type !== 'inputs')
      throw new LatticeError('UNREACHABLE', 'No broker responded.');
    const unreachable = ids.filter((_, at) => !['inputs', 'otherSite'].includes(results[at]?.type ?? ''));
    return { answers, unreachable };
  }
}

const ruleRevision = (rule?: InputRule): string => revisionOf(rule && (hasDigest(rule) ? rule : withoutSource(rule)));

function rulesOf({ rules }: { rules: AddedRule[] }): InputRule[] {
  return rules.map(({ rule }) => rule);
}

function bytesOf({ sample = '', sampleBase64 }: Pick<AddRequest, 'sample' | 'sampleBase64'>): Buffer {
  return sampleBase64 === undefined ? Buffer.from(sample) : Buffer.from(sampleBase64, 'base64');
}

/** Picks the latest message of each topic, and then earlier ones that differ. */
function previewed(all: UnreadTopic[]): UnreadTopic[] {
  const firstBy = (keyOf: (each: UnreadTopic) => string) => [...Map.groupBy(all, keyOf).values()].map(([one]) => one!);
  const distinct = firstBy((each) => `${each.account}\0${each.topic}\0${each.sampleBase64 ?? each.sample}`);
  return [...new Set([...firstBy(({ topic }) => topic), ...distinct])].slice(0, PREVIEWS_MAX);
}

export function checkCodecsFit(rules: InputRule[]): void {
  if (jsonBytes(rules) > RULES_BYTES_MAX)
    throw new LatticeError('USAGE', "A site's codecs may have 2 MiB in total. A rule with + can replace several.");
}
