import { serial } from '../core/base/structures/serial.ts';
import { systemClock } from '../core/base/time/index.ts';
import {
  type BuiltInUsers,
  keyStateOf,
  type MeshKeys,
  mergedKeys,
  meshKeysOf,
  secretsVersion,
  updateKeys,
} from '../core/site/local-mesh/index.ts';
import type { NodeSetup } from './plan.ts';

/**
 * Syncs a node's keys and built-in users with secrets.json, which commands write, and with its peers, which send theirs with the roster
 * over mutual TLS. Callers must merge the roster first, so that a node learns of a removal before the key rotated in after it.
 */
export class NodeKeys {
  readonly #setup: NodeSetup;
  readonly #inTurn = serial();
  /** Identifies the version of secrets.json that was last read. */
  #version: string | undefined;
  #hashed: { secrets: NodeSetup['secrets']; state: string } | undefined;
  /** As in secrets.json. Those in the setup are the ones that the services were started with. */
  #users: Pick<NodeSetup['secrets'], keyof BuiltInUsers>;

  constructor(setup: NodeSetup) {
    this.#setup = setup;
    this.#users = { operator: setup.secrets.operator, reader: setup.secrets.reader };
  }

  get current(): MeshKeys & BuiltInUsers {
    return { ...meshKeysOf(this.#setup.secrets), ...this.#users };
  }

  get state(): string {
    const { secrets } = this.#setup;
    if (this.#hashed?.secrets !== secrets) this.#hashed = { secrets, state: keyStateOf(secrets) };
    return this.#hashed.state;
  }

  /** Reloads secrets.json and merges a peer's keys into it. Resolves once they are on disk. */
  refresh(peer?: MeshKeys & BuiltInUsers): Promise<void> {
    const setup = this.#setup;
    return this.#inTurn(async () => {
      const version = secretsVersion(setup.dataDir);
      if (peer === undefined && version === this.#version) return;
      const merge = (own: MeshKeys): MeshKeys => (peer ? mergedKeys(own, peer, systemClock.wallMs()) : own);
      const saved = await updateKeys(setup.dataDir, merge, peer);
      this.#users = { operator: saved.operator, reader: saved.reader };
      // The services must never accept an old password under a new key. Otherwise account records update them, without a restart.
      const users = saved.siteKey === setup.secrets.siteKey ? {} : this.#users;
      setup.secrets = { ...setup.secrets, ...meshKeysOf(saved), ...users, consoleToken: saved.consoleToken };
      this.#version = version;
    });
  }
}
