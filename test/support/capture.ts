import { expect } from 'vitest';
import { eventually } from './eventually.ts';
import type { Namespace, NamespaceProcess } from './namespaces.ts';

/** The packets on an interface of a test's own namespace. */
export class Capture {
  readonly #tcpdump: NamespaceProcess;

  private constructor(tcpdump: NamespaceProcess) {
    this.#tcpdump = tcpdump;
  }

  static async start(namespace: Namespace, device: string, filter: string): Promise<Capture> {
    const tcpdump = namespace.start('tcpdump', '-n', '-U', '-i', device, '-w', '-', filter);
    await eventually(() => expect(tcpdump.stderr).toContain('listening on'));
    return new Capture(tcpdump);
  }

  /** What tcpdump has written so far. */
  get packets(): string {
    return this.#tcpdump.stdout;
  }

  /** The pcap stream decoded as UTF-8, which keeps every ASCII sequence in it. */
  async stop(): Promise<string> {
    return (await this.#tcpdump.stop()).stdout;
  }
}
