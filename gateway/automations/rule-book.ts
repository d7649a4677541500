import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../core/errors/index.ts';
import { delay, repeat, type Timer } from '../../core/time/index.ts';
import { type Act, type AuditLogOptions, auditedTransaction } from '../cluster/audit-log/index.ts';
import type { Coordinator } from '../cluster/coordination/index.ts';
import { thresholdOf } from './core/condition.ts';
import type { Rule } from './core/rule.ts';

const PREFIX = 'lattice/automations/v1/rules/';
/** Written with every change, so that two rules cannot pass their conflict checks at the same time. */
const HEAD_KEY = 'lattice/automations/v1/head';
const RETRY_MS = 500;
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
    const { group, clock, log } = this.#options;
    const failed = (error: unknown): void =>
      log.debug({ code: codeOf(error), reason: messageOf(error) }, 'failed to read the automations; retrying');
    let confirming: Timer | undefined;
    const load = async (): Promise<number> => {
      const { rules, revision } = await this.#load(signal);
      confirming?.cancel();
      if (rules.length > 0 && !signal.aborted)
        confirming = repeat(clock, CONFIRM_MS, () => load().then(() => {}, failed));
      return revision;
    };
    while (!signal.aborted) {
      try {
        const revision = await load();
        for await (const { events } of group.watch({ key: HEAD_KEY }, { fromRevision: revision + 1, signal }))
          if (events.length > 0) await load();
      } catch (error) {
        failed(error);
      }
      await delay(clock, RETRY_MS, signal);
    }
    confirming?.cancel();
  }

  /** `next` gets all rules, and returns the new value of the named one; undefined removes it. */
  async change(name: string, { act, details }: Act, next: (rules: Rule[]) => Rule | undefined): Promise<void> {
    const key = PREFIX + name;
    for (let isDone = false; !isDone; ) {
      const head = await this.#options.group.get(HEAD_KEY);
      const rule = next((await this.#load()).rules);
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
    await this.#load();
  }

  async rules(): Promise<Rule[]> {
    return (await this.#load()).rules;
  }

  async #load(signal?: AbortSignal): Promise<{ rules: Rule[]; revision: number }> {
    const { keyValues, revision } = await this.#options.group.range({ prefix: PREFIX }, signal && { signal });
    const rules = keyValues.map(({ value }) => fromStored(JSON.parse(value)));
    if (revision >= this.#revision) {
      const version = keyValues.map(({ modRevision }) => modRevision).join();
      this.#options.onRules(version === this.#version ? undefined : rules);
      [this.#revision, this.#version] = [revision, version];
    }
    return { rules, revision };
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
