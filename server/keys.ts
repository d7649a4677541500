import {
  keyStateOf,
  type MeshKeys,
  mergedKeys,
  meshKeysOf,
  secretsVersion,
  updateKeys,
} from '../core/local-mesh/index.ts';
import { serial } from '../core/structures/serial.ts';
import { systemClock } from '../core/time/index.ts';
import type { NodeSetup } from './plan.ts';

/**
 * Syncs a node's keys with secrets.json, which `lattice key` writes, and with its peers, which send theirs with the roster over
 * mutual TLS. Callers must merge the roster first, so that a node learns of a removal before the key rotated in after it.
 */
export class NodeKeys {
  readonly #setup: NodeSetup;
  readonly #inTurn = serial();
  /** Identifies the version of secrets.json that was last read. */
  #version: string | undefined;
  #hashed: { secrets: NodeSetup['secrets']; state: string } | undefined;

  constructor(setup: NodeSetup) {
    this.#setup = setup;
  }

  get current(): MeshKeys {
    return meshKeysOf(this.#setup.secrets);
  }

  get state(): string {
    const { secrets } = this.#setup;
    if (this.#hashed?.secrets !== secrets) this.#hashed = { secrets, state: keyStateOf(secrets) };
    return this.#hashed.state;
  }

  /** Reloads secrets.json and merges a peer's keys into it. Resolves once they are on disk. */
  refresh(peer?: MeshKeys): Promise<void> {
    const setup = this.#setup;
    return this.#inTurn(async () => {
      const version = secretsVersion(setup.dataDir);
      if (peer === undefined && version === this.#version) return;
      const saved = await updateKeys(setup.dataDir, (own) =>
        peer ? mergedKeys(own, peer, systemClock.wallMs()) : own,
      );
      // Do not reload users' passwords: that would restart the node's services, and account records already update them.
      setup.secrets = { ...setup.secrets, ...meshKeysOf(saved), consoleToken: saved.consoleToken };
      this.#version = version;
    });
  }
}
