import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import type { GatewayIdentity } from '../types.ts';
import type { HandshakeFrame, HandshakeResult } from '../wire/index.ts';
import type { Connection } from './connection.ts';

export interface HandshakeOptions {
  connection: Connection;
  /** Validates the other end's first frame. */
  onFrame: (frame: HandshakeFrame) => HandshakeResult;
  clock: Clock;
  timeoutMs: number;
  /** Called when the handshake has succeeded. The caller may then replace the connection's callbacks. */
  onEstablished: (peer: GatewayIdentity) => void;
  /** Called after the connection was closed. */
  onFailed: (error: LatticeError) => void;
}

/** Runs the handshake on a new connection, with a timeout. Calls either onEstablished or onFailed, once. */
export function runHandshake(options: HandshakeOptions): void {
  const { connection, onFrame, clock, timeoutMs, onEstablished, onFailed } = options;
  const fail = (error: LatticeError, lastFrame?: HandshakeFrame): void => {
    timer.cancel();
    connection.close(lastFrame);
    onFailed(error);
  };
  const timer = clock.setTimer(timeoutMs, () => {
    fail(new LatticeError('RPC_UNREACHABLE', `No handshake within ${timeoutMs} ms.`));
  });
  connection.onClose = ({ error }) => fail(error);
  connection.onHandshake = (frame) => {
    const result = onFrame(frame);
    if ('refused' in result) {
      fail(result.refused, result.reply);
      return;
    }
    if (result.reply !== undefined) connection.sendHandshake(result.reply);
    timer.cancel();
    connection.establish();
    onEstablished(result.peer);
  };
}
