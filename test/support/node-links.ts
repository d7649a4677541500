import { dial, shakeHands } from '../../broker/federation/transport/index.ts';
import type { TlsFiles } from '../../core/base/files/index.ts';
import { systemClock as clock } from '../../core/base/time/index.ts';
import { type NodeRecord, portsOf } from '../../server/roster.ts';

/** Dials a node's broker link as the broker `node`. Resolves with `accepted`, or the reason for the refusal. */
export function linkAs(target: NodeRecord, node: string, tls: TlsFiles, key: Buffer, isLeaf = false): Promise<string> {
  const address = {
    host: target.host,
    port: portsOf(target).broker.linkPort,
    isTls: true,
    isWebSocket: false,
    path: '/',
  };
  const connection = dial(address, { clock, tls, keyPin: target.keyPin });
  return new Promise<string>((resolve) =>
    shakeHands({
      connection,
      role: 'dialer',
      key,
      clock,
      timeoutMs: 30_000,
      objection: () => undefined,
      own: { node, incarnation: 'test', nonce: 'test', isLeaf, accepts: [] },
      onEstablished: () => resolve('accepted'),
      onFailed: ({ message }) => resolve(message),
    }),
  ).finally(() => connection.close());
}
