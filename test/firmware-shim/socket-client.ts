import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';

/** A client of the shim's socket that writes lines and records the responses. */
export class SocketClient {
  readonly answers: string[] = [];
  readonly socket: Socket;

  constructor(path: string) {
    this.socket = connect(path);
    this.socket.on('error', () => {});
    createInterface({ input: this.socket })
      .on('line', (line) => this.answers.push(line))
      .on('error', () => {});
  }

  write(text: string): void {
    this.socket.write(text);
  }

  close(): void {
    this.socket.destroy();
  }
}
