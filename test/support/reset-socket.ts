import type { Socket } from 'node:net';

/**
 * Resets the connection (RST), after waiting for a FIN that is being sent. In that state Node 24's resetAndDestroy() fails with
 * EINVAL, leaks the socket, and makes the process spin forever at exit.
 */
export function resetSocket(socket: Socket): void {
  const isShuttingDown = socket.writableEnded && !socket.writableFinished && socket.writableLength === 0;
  if (isShuttingDown) socket.once('finish', () => socket.resetAndDestroy());
  else socket.resetAndDestroy();
}
