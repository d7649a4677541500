import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { FleetSpec, FromLoad, Published, Stretch, ToLoad } from './load/spec.ts';

const ENTRY = fileURLToPath(new URL('load/main.ts', import.meta.url));

/** Controls the load generator process. Calls reject if one of its clients is refused or disconnected. */
export class Generator {
  readonly #child: ChildProcess = fork(ENTRY, { execArgv: ['--max-semi-space-size=32'] });

  async open(spec: FleetSpec): Promise<void> {
    await this.#ask({ type: 'open', spec });
  }

  async publish(stretch: Stretch): Promise<Published> {
    const answer = await this.#ask({ type: 'publish', stretch });
    if (answer.type !== 'published') throw new Error('The load generator answered something else.');
    return answer.published;
  }

  close(): void {
    this.#child.kill('SIGKILL');
  }

  #ask(message: ToLoad): Promise<FromLoad> {
    return new Promise((resolve, reject) => {
      const settle = (): void => {
        this.#child.off('message', onMessage);
        this.#child.off('exit', onExit);
      };
      const onMessage = (answer: FromLoad): void => {
        settle();
        if (answer.type === 'failed') reject(new Error(answer.reason));
        else resolve(answer);
      };
      const onExit = (code: number | null): void => {
        settle();
        reject(new Error(`The load generator ended with ${code}.`));
      };
      this.#child.on('message', onMessage);
      this.#child.on('exit', onExit);
      this.#child.send(message);
    });
  }
}
