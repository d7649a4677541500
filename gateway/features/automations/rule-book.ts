import type { Logger } from 'pino';
import { repeat, type Timer } from '../../../core/base/time/index.ts';
import type { Act, AuditLogOptions } from '../../cluster/audit-log/index.ts';
import { type Coordinator, follow } from '../../cluster/coordination/index.ts';
import { Collection, type Target } from '../../collections/index.ts';
import { refuse } from './actions.ts';
import { AUTOMATION_RULES, HEAD_KEY, movedRule, type Switches } from './collection.ts';
import type { Rule } from './core/rule.ts';

/**
 * How often the rules are re-read to confirm that they are current. A KV watch cannot show that: on a gateway that is cut off from the
 * cluster, it just reports no changes.
 */
const CONFIRM_MS = 5_000;

export interface RuleBookOptions extends AuditLogOptions {
  group: Coordinator;
  /** Called after each read; without `rules` if they have not changed. */
  onRules: (rules?: Rule[]) => void;
  log: Logger;
}

/** The automations in the KV store. Each change commits in one transaction with its audit entry. */
export class RuleBook {
  readonly collection: Collection<Rule>;
  /** Looks up devices and their outputs, so that a rule can be pointed at the new device when its switch is replaced. */
  switches: Switches | undefined;
  readonly #options: RuleBookOptions;
  #revision = -1;
  #version: string | undefined;

  constructor(options: RuleBookOptions) {
    this.#options = options;
    this.collection = new Collection<Rule>(
      { ...AUTOMATION_RULES, moved: (rule, move, all) => movedRule(rule, move, all, this.switches) },
      { ...options, onCommit: () => this.rules() },
    );
  }

  async follow(signal: AbortSignal): Promise<void> {
    let confirming: Timer | undefined;
    const current = async (): Promise<void> => {
      const rules = await this.rules(signal);
      confirming ??= repeat(this.#options.clock, CONFIRM_MS, () => current().catch(() => {}));
      if (rules.length > 0 && !signal.aborted) return;
      confirming.cancel();
      confirming = undefined;
    };
    // Just waits while the KV store cannot be read: the engine has its own copy of the rules on disk, and reports them as unconfirmed.
    await follow(this.#options, { key: HEAD_KEY }, signal, { unloaded: 'wait', saved: 'wait', current });
    confirming?.cancel();
  }

  /** `next` gets all rules, and returns the new value of the named one; undefined removes it. */
  async change(
    { id: name, revision }: Target,
    { act, details }: Act,
    next: (rules: Rule[]) => Rule | undefined,
  ): Promise<void> {
    await this.collection.transact(async (draft, guard) => {
      await guard(HEAD_KEY);
      await draft.get(name, revision);
      draft.act = { act, details: { name, ...details } };
      draft.set(name, next(await this.rules()));
    });
  }

  async rules(signal?: AbortSignal): Promise<Rule[]> {
    const before = this.#revision;
    const { records, damaged, revision } = await this.collection.read(signal && { signal });
    // Fails the whole read, since the engine would treat an omitted rule as removed. After a failed read, the engine keeps the rules that
    // it has, and reports them as unconfirmed.
    if (damaged.length > 0) refuse(`The automation ${damaged[0]} cannot be read.`);
    const rules = [...records.values()];
    // Ignores this result if a concurrent read has already delivered a newer revision. Without a concurrent read, a lower revision means
    // that the KV store was restored from a backup, and is accepted.
    if (revision >= this.#revision || before === this.#revision) {
      const version = JSON.stringify(rules);
      this.#options.onRules(version === this.#version ? undefined : rules);
      [this.#revision, this.#version] = [revision, version];
    }
    return rules;
  }
}
