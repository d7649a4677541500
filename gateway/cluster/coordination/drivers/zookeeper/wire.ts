// @ts-expect-error The library declares no types for its codec.
import codec from 'node-zookeeper-client/lib/jute/index.js';

/* ZooKeeper's wire format (zookeeper.jute), from node-zookeeper-client. docs/design/coordination.md says why only its codec is used. */

export type JuteRecord = { deserialize(buffer: Buffer, offset: number): number };
/** A record's constructor takes its fields in the order of the specification. */
type RecordType<Fields = unknown> = new (...fields: unknown[]) => JuteRecord & Fields;
type Requests = 'Connect' | 'Create' | 'Delete' | 'GetACL' | 'GetChildren2' | 'GetData' | 'SetACL';
type Operations = 'AUTH' | 'CLOSE_SESSION' | 'CREATE' | 'DELETE' | 'MULTI' | 'PING' | 'SYNC';

interface Codec {
  OP_CODES: Record<Operations | 'GET_ACL' | 'GET_CHILDREN2' | 'GET_DATA' | 'SET_ACL', number>;
  XID_AUTHENTICATION: number;
  XID_NOTIFICATION: number;
  XID_PING: number;
  Request: new (header: JuteRecord | null, payload: object | null) => { toBuffer(): Buffer };
  TransactionRequest: new (operations: { type: number; path: string; version: number }[]) => object;
  data: Record<'ACL' | 'Id', RecordType>;
  protocol: Record<`${Requests}Request` | 'RequestHeader' | 'AuthPacket', RecordType> & {
    ConnectResponse: RecordType<{ timeOut: number }>;
    ReplyHeader: RecordType<{ xid: number; zxid: Buffer; err: number }>;
    CreateResponse: RecordType<{ path: string }>;
    GetACLResponse: RecordType<{ acl: { id: { scheme: string } }[] }>;
    GetChildren2Response: RecordType<{ children: string[]; stat: { czxid: Buffer } }>;
    GetDataResponse: RecordType<{ data: Buffer | undefined }>;
  };
}

export const jute = codec as Codec;

export const NO_NODE = -101;
export const NODE_EXISTS = -110;

/** The error codes (KeeperException.Code) that a retry cannot fix. */
const REFUSALS: Record<number, string> = {
  [-8]: 'invalid arguments',
  [-102]: 'permission denied: the znode belongs to another username or password',
  [-114]: 'the ACL is invalid',
  [-115]: 'authentication failed',
  [-124]: 'the ensemble requires SASL, which Lattice does not support',
  [-125]: 'the quota of the path is exceeded',
};

export class ZooKeeperError extends Error {
  readonly errorCode: number;
  readonly isRefusal: boolean;

  constructor(errorCode: number, path: string) {
    super(`${path}: ${REFUSALS[errorCode] ?? (errorCode === NO_NODE ? 'no such znode' : `error ${errorCode}`)}`);
    this.errorCode = errorCode;
    this.isRefusal = errorCode in REFUSALS;
  }
}

export const isRefusal = (error: unknown): boolean => error instanceof ZooKeeperError && error.isRefusal;

/** A `catch` handler that turns these ZooKeeper errors into undefined. */
export function ignoring(...errorCodes: number[]): (error: unknown) => undefined {
  return (error) => {
    if (error instanceof ZooKeeperError && errorCodes.includes(error.errorCode)) return undefined;
    throw error;
  };
}
