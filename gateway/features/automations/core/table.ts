import type { AutomationFault } from '../../../../core/protocol/automations/automation-facts.ts';
import type { AutomationEvent } from '../../../../core/protocol/automations/automations.ts';
import { factText } from '../../../../core/protocol/wording/automation-text.ts';
import { type Control, type Override, shifted } from './controller.ts';
import type { Inputs } from './inputs.ts';
import { type Action, type Message, type Sample, switchKey } from './rule.ts';

/** Beyond this many outputs, idle ones are forgotten, with their history. */
export const OUTPUTS_MAX = 300;
/** A snapshot has the facts of at most this many history entries, since it must fit in one frame. Older ones become short notes. */
const HISTORY_FACTS_MAX = 2_000;
/** A copied sample looks newer by its time in transit. That must not replace a later one, nor refresh the original. */
export const COPY_MARGIN_MS = 1_000;

export interface Output extends Control {
  /** Grows with every change. The highest wins. */
  version: number;
  faultFact?: AutomationFault | undefined;
  /** Cancels the device's timer, which may be armed. Sent with the next command that does not arm it. */
  release?: Message[] | undefined;
  /** The actions of the present state that have failed. With `isWaiting`, no device got it, so it is retried. */
  missed?: { action: Action; error: string; isWaiting: boolean }[] | undefined;
  history: Omit<AutomationEvent, 'reason'>[];
}

/** The next version of an output that this gateway has changed. */
export function revised(output: Output): Output {
  return { ...output, version: output.version + 1 };
}

/** Applies HISTORY_FACTS_MAX. */
export function withRecentFacts(outputs: [key: string, output: Output][]): [key: string, output: Output][] {
  const kept = Math.floor(HISTORY_FACTS_MAX / outputs.length);
  return outputs.map(([key, output]) => {
    const history = output.history.map((entry, at, all) =>
      at < all.length - kept
        ? { ...entry, reasonFact: { kind: 'note' as const, text: factText(entry.reasonFact) } }
        : entry,
    );
    return [key, { ...output, history }];
  });
}

/** All or part of a table, as sent to peers or saved. Its times are on the monotonic clock that showed `nowMs`. */
export interface Snapshot {
  nowMs: number;
  outputs?: [key: string, output: Output][];
  overrides?: Override[];
  samples?: Sample[];
}

/** The state that a gateway needs in order to take over. Snapshots can be merged in any order. */
export class Table {
  readonly outputs = new Map<string, Output>();
  readonly overrides = new Map<string, Override>();
  readonly inputs: Inputs;

  constructor(inputs: Inputs) {
    this.inputs = inputs;
  }

  /** Differs between two gateways if one has missed a change. */
  get digest(): number {
    const versions = [...this.outputs.values()].reduce((sum, { version }) => sum + version, 0);
    return [...this.overrides.values()].reduce((sum, { serial }) => sum + serial, versions);
  }

  snapshot(nowMs: number): Snapshot {
    const outputs = withRecentFacts([...this.outputs]);
    return { nowMs, outputs, overrides: [...this.overrides.values()], samples: this.inputs.all() };
  }

  /** `atMs` is the local time at which the snapshot was taken. Returns whether an output or an override changed. */
  merge({ nowMs, outputs, overrides = [], samples = [] }: Snapshot, atMs: number): boolean {
    const [byMs, digest] = [atMs - nowMs, this.digest];
    for (const sample of samples)
      this.inputs.note({ ...sample, atMs: sample.atMs + byMs }, outputs === undefined ? 0 : COPY_MARGIN_MS);
    for (const [key, output] of outputs ?? []) {
      if (output.version <= (this.outputs.get(key)?.version ?? 0)) continue;
      this.outputs.set(key, shifted(output, byMs));
    }
    for (const override of overrides) {
      const key = switchKey(override.target);
      if (override.serial > (this.overrides.get(key)?.serial ?? 0))
        this.overrides.set(key, { ...override, untilMs: override.untilMs + byMs });
    }
    this.trim();
    return this.digest !== digest;
  }

  /** Every gateway forgets the same outputs: the idle ones with the oldest last events. */
  trim(): void {
    if (this.outputs.size <= OUTPUTS_MAX) return;
    const lastMs = ({ history }: Output): number => history.at(-1)?.atMs ?? 0;
    const idle = [...this.outputs].filter(([, { mode }]) => mode === 'idle');
    idle.sort(([one, a], [other, b]) => lastMs(a) - lastMs(b) || (one < other ? -1 : 1));
    for (const [key] of idle.slice(0, this.outputs.size - OUTPUTS_MAX)) {
      this.outputs.delete(key);
      this.overrides.delete(key);
    }
  }
}
