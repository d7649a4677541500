import { type ChildProcess, spawn } from 'node:child_process';
import { endProcess, tempFolder } from '../../../store/servers.ts';
import { eventually } from '../../../support/eventually.ts';
import { freePort } from '../../../support/free-port.ts';

export interface CrashableVictoria {
  url: string;
  /** SIGKILL, then a new process on the same port and files. */
  crash(): Promise<void>;
  /** All sample values of a metric, sorted, including duplicates. */
  values(metric: string): Promise<number[]>;
  stop(): Promise<void>;
}

/** Debian's victoria-metrics, with the deduplication that docs/external-stores.md recommends. */
export async function startCrashableVictoria(...flags: string[]): Promise<CrashableVictoria> {
  const folder = tempFolder();
  const address = `127.0.0.1:${await freePort()}`;
  const url = `http://${address}`;
  const args = [`-storageDataPath=${folder.path}`, `-httpListenAddr=${address}`, '-dedup.minScrapeInterval=1ms'];
  const start = async (): Promise<ChildProcess> => {
    const started = spawn('victoria-metrics', [...args, ...flags], { stdio: 'ignore' });
    await eventually(async () => (await fetch(`${url}/health`)).text());
    return started;
  };
  let child = await start();
  return {
    url,
    async crash() {
      await endProcess(child);
      child = await start();
    },
    async values(metric) {
      const text = await (
        await fetch(`${url}/api/v1/export?end=4000000000&match[]=${encodeURIComponent(metric)}`)
      ).text();
      const lines = text.split('\n').filter((line) => line !== '');
      return lines.flatMap((line): number[] => JSON.parse(line).values).sort((a, b) => a - b);
    },
    async stop() {
      await endProcess(child);
      folder.remove();
    },
  };
}
