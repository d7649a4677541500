import type { Logger } from 'pino';
import { repeat, type Timer } from '../../../core/time/index.ts';
import { type Act, type AuditLogOptions, auditedTransaction } from '../../cluster/audit-log/index.ts';
import { type Coordinator, follow } from '../../cluster/coordination/index.ts';
import { thresholdOf } from './core/condition.ts';
import type { Rule } from './core/rule.ts';

const PREFIX = 'lattice/automations/v1/rules/';
/** Written with every change, so that two rules cannot pass their conflict checks at the same time. */
const HEAD_KEY = 'lattice/automations/v1/head';
/** A watch stays silent while its gateway is cut off, so only a read shows that the rules are current. */
const CONFIRM_MS = 5_000;

export interface RuleBookOptions extends AuditLogOptions {
  group: Coordinator;
  /** Called after each read; without `rules` if they have not changed. */
  onRules: (rules?: Rule[]) => void;
  log: Logger;
}

/** The automations in the KV store. Each change commits in one transaction with its audit entry. */
export class RuleBook {
  readonly #options: RuleBookOptions;
  #revision = -1;
  #version: string | undefined;

  constructor(options: RuleBookOptions) {
    this.#options = options;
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
    // The engine saves the rules with their state, and reports them as unconfirmed while these reads fail.
    await follow(this.#options, { key: HEAD_KEY }, signal, { unloaded: 'wait', saved: 'wait', current });
    confirming?.cancel();
  }

  /** `next` gets all rules, and returns the new value of the named one; undefined removes it. */
  async change(name: string, { act, details }: Act, next: (rules: Rule[]) => Rule | undefined): Promise<void> {
    const key = PREFIX + name;
    for (let isDone = false; !isDone; ) {
      const head = await this.#options.group.get(HEAD_KEY);
      const rule = next(await this.rules());
      ({ succeeded: isDone } = await auditedTransaction(
        this.#options,
        { act, details: { name, ...details } },
        {
          compare: [{ key: HEAD_KEY, target: 'modRevision', op: '=', value: head?.modRevision ?? 0 }],
          operations: [
            rule === undefined ? { op: 'delete', range: { key } } : { op: 'put', key, value: toStored(rule) },
            { op: 'put', key: HEAD_KEY, value: name },
          ],
        },
      ));
    }
    await this.rules();
  }

  async rules(signal?: AbortSignal): Promise<Rule[]> {
    const before = this.#revision;
    const { keyValues, revision } = await this.#options.group.range({ prefix: PREFIX }, signal && { signal });
    const rules = keyValues.map(({ value }) => fromStored(JSON.parse(value)));
    // Skips a read that a concurrent one has overtaken. Any other lower revision comes from a restored engine.
    if (revision >= this.#revision || before === this.#revision) {
      const version = keyValues.map(({ modRevision, value }) => modRevision + value).join();
      this.#options.onRules(version === this.#version ? undefined : rules);
      [this.#revision, this.#version] = [revision, version];
    }
    return rules;
  }
}

/** A 0.3.0 gateway would misread the newer conditions. It gets one on a metric that no device has, and so keeps the safe state. */
function toStored(rule: Rule): string {
  const isNewer =
    rule.until ?? rule.staleMsByInput ?? thresholdOf(rule)?.inputs.some(({ metric }) => metric === 'battery low');
  return JSON.stringify(isNewer ? { ...rule, when: '"needs a newer Lattice" > 0', newerWhen: rule.when } : rule);
}

export function fromStored({ newerWhen, ...rule }: Rule & { newerWhen?: string }): Rule {
  return newerWhen === undefined ? rule : { ...rule, when: newerWhen };
}
