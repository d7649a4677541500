import type { Coordinator, KeyValue } from '../../cluster/coordination/index.ts';
import { INVENTORY_KEY, type Inventory, inventoryIn } from './inventory.ts';
import { KEY, OWNER_KEY, type Owner, ownerIn, type Setting, SNAPSHOTS_KEY, settingIn } from './setting.ts';

type Group = Pick<Coordinator, 'range' | 'transaction'>;

/** Reads and changes the backups' keys in the KV store. A change is repeated if another gateway was faster. */
export class BackupRecords {
  readonly #group: Group;
  readonly #signal: AbortSignal;

  constructor(group: Group, signal: AbortSignal) {
    [this.#group, this.#signal] = [group, signal];
  }

  async all(): Promise<readonly KeyValue[]> {
    return (await this.#group.range({ prefix: KEY })).keyValues;
  }

  async read(): Promise<Setting | undefined> {
    return settingIn(await this.all());
  }

  async update(change: (old: Setting | undefined) => Setting | Promise<Setting>): Promise<Setting> {
    const [group, signal] = [this.#group, this.#signal];
    for (;;) {
      const { keyValues } = await group.range({ prefix: KEY }, { signal });
      const before = keyValues.find(({ key }) => key === KEY);
      const after = await change(settingIn(keyValues));
      const { snapshots, ...backups } = after;
      const compare = [{ key: KEY, target: 'version', op: '=', value: before?.version ?? 0 } as const];
      const success = [
        { op: 'put', key: KEY, value: JSON.stringify(backups) } as const,
        { op: 'put', key: SNAPSHOTS_KEY, value: JSON.stringify(snapshots) } as const,
      ];
      if ((await group.transaction({ compare, success, failure: [] }, { signal })).succeeded) return after;
    }
  }

  updateInventory(change: (old: Inventory) => Inventory): Promise<Inventory> {
    return this.#updateKey(INVENTORY_KEY, (found) => change(inventoryIn(found)));
  }

  updateOwner(change: (old: Owner) => Owner): Promise<Owner> {
    return this.#updateKey(OWNER_KEY, (found) => ({ ...ownerIn(found), ...change(ownerIn(found)) }));
  }

  async #updateKey<T>(key: string, change: (found: readonly KeyValue[]) => T): Promise<T> {
    const group = this.#group;
    for (;;) {
      const { keyValues } = await group.range({ prefix: key });
      const after = change(keyValues);
      const compare = [{ key, target: 'version', op: '=', value: keyValues[0]?.version ?? 0 } as const];
      const success = [{ op: 'put', key, value: JSON.stringify(after) } as const];
      if ((await group.transaction({ compare, success, failure: [] })).succeeded) return after;
    }
  }
}
