import type { Applied } from '../../../gateway/cluster/consensus/replica/index.ts';
import { GroupMachine } from '../../../gateway/cluster/coordination/drivers/log/index.ts';

/** The production state machine, with a hook on apply. */
export class WatchedMachine extends GroupMachine {
  readonly #onApply: (index: number, hash: number, applied: Applied) => void;

  constructor(client: string, onApply: (index: number, hash: number, applied: Applied) => void) {
    super({ client });
    this.#onApply = onApply;
  }

  override apply(command: Uint8Array, index: number): Applied {
    const applied = super.apply(command, index);
    this.#onApply(index, this.state.outcomeHash, applied);
    return applied;
  }
}
