import { connect as connectTcp } from 'node:net';
import type { Duplex } from 'node:stream';
import { errnoOf, messageOf } from '../../../base/errors/index.ts';
import { openSerial } from '../../../base/serial/index.ts';
import type { Clock } from '../../../base/time/index.ts';
import { busKey, type Endpoint } from '../url.ts';

export type Connect = (endpoint: Endpoint, clock: Clock, signal: AbortSignal) => Promise<Duplex>;

const CONNECT_TIMEOUT_MS = 3_000;
const CAUSES: Record<string, string> = {
  TRIAL_COPY: 'a trial copy contacts no devices',
  ECONNREFUSED: 'connection refused; check the port, and that Modbus TCP is enabled',
  ENOTFOUND: 'unknown host',
  EHOSTUNREACH: 'host unreachable',
};

export const connect: Connect = (endpoint, clock, signal) => {
  if (endpoint.transport === 'rtu')
    return openSerial(endpoint.path, { baudRate: endpoint.baud, parity: endpoint.parity, stopBits: endpoint.stopBits });
  return new Promise((resolve, reject) => {
    const socket = connectTcp({ host: endpoint.host, port: endpoint.port, noDelay: true });
    const giveUp = (): void => void socket.destroy(new Error('no response'));
    const timer = clock.setTimer(CONNECT_TIMEOUT_MS, giveUp);
    const settle = (error?: Error): void => {
      timer.cancel();
      signal.removeEventListener('abort', giveUp);
      const code = errnoOf(error);
      if (error === undefined) resolve(socket);
      else
        reject(new Error(`cannot connect to ${busKey(endpoint)}: ${CAUSES[code ?? ''] ?? code ?? messageOf(error)}`));
    };
    signal.addEventListener('abort', giveUp);
    socket.once('connect', settle).once('error', settle);
  });
};
