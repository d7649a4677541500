import { keyStateOf, type MeshKeys, mergedKeys, meshKeysOf, updateKeys } from '../core/local-mesh/index.ts';
import { systemClock } from '../core/time/index.ts';
import type { NodeSetup } from './plan.ts';
import { serial } from './serial.ts';

/**
 * Keeps a node's keys in line with secrets.json, which `lattice key` writes, and with those of its peers. They travel with the
 * roster over mutual TLS. Merge the roster first: a node then learns of a removal no later than of the key that followed it.
 */
export class NodeKeys {
  readonly #setup: NodeSetup;
  readonly #inTurn = serial();

  constructor(setup: NodeSetup) {
    this.#setup = setup;
  }

  get current(): MeshKeys {
    return meshKeysOf(this.#setup.secrets);
  }

  get state(): string {
    return keyStateOf(this.#setup.secrets);
  }

  /** Reads the file, and merges a peer's keys into it. Resolves once they are on disk. */
  refresh(peer?: MeshKeys): Promise<void> {
    const setup = this.#setup;
    return this.#inTurn(async () => {
      const saved = await updateKeys(setup.dataDir, (own) =>
        peer ? mergedKeys(own, peer, systemClock.wallMs()) : own,
      );
      // Excludes users' passwords, which account records update without a restart.
      setup.secrets = { ...setup.secrets, ...meshKeysOf(saved), consoleToken: saved.consoleToken };
    });
  }
}
