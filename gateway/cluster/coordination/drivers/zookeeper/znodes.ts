import { posix } from 'node:path';
import type { Clock } from '../../../../../core/base/time/index.ts';
import type { ZooKeeperDriverConfig } from './config.ts';
import { Connection } from './connection.ts';
import { ignoring, jute, NO_NODE, NODE_EXISTS } from './wire.ts';

const { OP_CODES, protocol, data } = jute;
const ALL_PERMISSIONS = 31;
const ANY_VERSION = -1;
const MODE = { persistent: 0, sequential: 2 } as const;

/** The site's root znode and its children, through one connection. */
export class Znodes {
  readonly connection: Connection;
  readonly root: string;
  readonly #hasLogin: boolean;
  readonly #acl: object[];

  constructor(address: string, { path, username, password }: ZooKeeperDriverConfig, clock: Clock) {
    this.#hasLogin = username !== undefined;
    this.connection = new Connection(address, this.#hasLogin ? `${username}:${password}` : undefined, clock);
    this.root = path;
    // The scheme `auth` stands for the session's own user.
    this.#acl = [
      new data.ACL(ALL_PERMISSIONS, this.#hasLogin ? new data.Id('auth', '') : new data.Id('world', 'anyone')),
    ];
  }

  /** Creates the root and its missing ancestors. Returns whether the root is new. */
  async createRoot(): Promise<boolean> {
    if (await this.list().catch(ignoring(NO_NODE))) return false;
    const create = async (path: string): Promise<string | undefined> => {
      const created = await this.#create(path).catch(ignoring(NO_NODE));
      if (created !== undefined) return created;
      await create(posix.dirname(path)).catch(ignoring(NODE_EXISTS));
      return this.#create(path);
    };
    return (await create(this.root).catch(ignoring(NODE_EXISTS))) !== undefined;
  }

  /** Restricts the znodes of a site that began without credentials. The root comes last, so that an interrupted run is repeated. */
  async restrict(): Promise<void> {
    if (!this.#hasLogin) return;
    const request = new protocol.GetACLRequest(this.root);
    const { acl } = await this.connection.call(OP_CODES.GET_ACL, this.root, request, new protocol.GetACLResponse());
    if (!acl.some(({ id }) => id.scheme === 'world')) return;
    const setAcl = (path: string): Promise<undefined> =>
      this.connection.call(OP_CODES.SET_ACL, path, new protocol.SetACLRequest(path, this.#acl, ANY_VERSION), undefined);
    const { names } = await this.list();
    await Promise.all(names.map((name) => setAcl(this.#pathOf(name)).catch(ignoring(NO_NODE))));
    await setAcl(this.root);
  }

  /** `rootId` changes if the root is deleted and created again. */
  async list(watch = false): Promise<{ names: string[]; rootId: string }> {
    const [request, response] = [
      new protocol.GetChildren2Request(this.root, watch),
      new protocol.GetChildren2Response(),
    ];
    const { children, stat } = await this.connection.call(OP_CODES.GET_CHILDREN2, this.root, request, response);
    return { names: children, rootId: stat.czxid.toString('hex') };
  }

  /** Undefined if the child does not exist. */
  async read(name: string): Promise<Buffer | undefined> {
    const path = this.#pathOf(name);
    return this.connection
      .call(OP_CODES.GET_DATA, path, new protocol.GetDataRequest(path, false), new protocol.GetDataResponse())
      .then((response) => response.data ?? Buffer.alloc(0), ignoring(NO_NODE));
  }

  /** Returns the child's name, to which `sequential` appends the next number. */
  async create(name: string, bytes: Buffer, mode: keyof typeof MODE = 'persistent'): Promise<string> {
    return (await this.#create(this.#pathOf(name), bytes, mode)).slice(this.root.length + 1);
  }

  /** Deletes all the children, or none if one is missing. The name '' stands for the root. */
  async remove(names: readonly string[]): Promise<void> {
    const deletes = names.map((name) => ({ type: OP_CODES.DELETE, path: this.#pathOf(name), version: ANY_VERSION }));
    await this.connection
      .call(OP_CODES.MULTI, this.root, new jute.TransactionRequest(deletes), undefined)
      .catch(ignoring(NO_NODE));
  }

  /** Resolves once the member has applied every write that the leader had committed, and has reported the watches that fired. */
  async sync(): Promise<void> {
    // The codec has no SyncRequest; like GetACLRequest, it is only a path.
    await this.connection.call(OP_CODES.SYNC, this.root, new protocol.GetACLRequest(this.root), undefined);
  }

  #pathOf(name: string): string {
    return name === '' ? this.root : `${this.root}/${name}`;
  }

  async #create(
    path: string,
    bytes: Buffer = Buffer.alloc(0),
    mode: keyof typeof MODE = 'persistent',
  ): Promise<string> {
    const request = new protocol.CreateRequest(path, bytes, this.#acl, MODE[mode]);
    return (await this.connection.call(OP_CODES.CREATE, path, request, new protocol.CreateResponse())).path;
  }
}
