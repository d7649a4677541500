import net from 'node:net';

const READ_BYTES = 64 * 1_024;

/** A socket read into the shared buffer, bypassing the stream API. */
export interface SharedRead {
  socket: net.Socket;
  /** A chunk is valid only during the callback. */
  onChunk: (callback: (chunk: Buffer) => void) => void;
}

interface Handover extends net.Socket {
  _handle: unknown;
  _server: unknown;
}

/**
 * Reads a server's sockets into one buffer. Otherwise Node allocates 64 KiB per chunk, which costs more than handling a small
 * message.
 *
 * Accepted sockets lack the `onread` option, so each handle is moved to a new socket that has it, as the cluster module does. The
 * server must use `pauseOnConnect`.
 */
export function sharedReader(): (accepted: net.Socket) => SharedRead {
  const buffer = Buffer.allocUnsafeSlow(READ_BYTES);
  return (accepted) => {
    let take: (chunk: Buffer) => void = () => {};
    const from = accepted as Handover;
    const options = {
      handle: from._handle,
      allowHalfOpen: accepted.allowHalfOpen,
      onread: {
        buffer,
        callback: (bytes: number): boolean => {
          take(buffer.subarray(0, bytes));
          return true;
        },
      },
    };
    const socket = new net.Socket(options as net.SocketConstructorOpts);
    // Move the server reference to the new socket, because the server counts its connections to know when it has closed.
    (socket as Handover)._server = from._server;
    from._server = null;
    from._handle = null;
    return {
      socket,
      onChunk: (callback) => {
        take = callback;
        socket.resume();
      },
    };
  };
}
