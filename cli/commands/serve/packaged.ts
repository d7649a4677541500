import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import { printResult } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { makePrivateDirectory } from '../../../core/base/files/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { loadEndpoints, loginLink, readSecrets } from '../../../core/site/local-mesh/index.ts';
import { replacingEmptySite } from '../../offline/restore/replace-site.ts';
import { hasSystemd, systemctl } from '../../offline/restore/systemctl.ts';
import { banner } from '../../views/banner.ts';
import { BANNER_FILE } from '../service/unit.ts';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
const POLL_MS = 250;
const START_MS_MAX = 120_000;

/**
 * `sudo lattice serve` with the Debian package: applies any options, starts the systemd service, prints its startup banner and returns. To
 * apply options, it first runs the node briefly in the foreground, where the user sees prompts and errors. That run saves the options in
 * the data folder, from which the service reads them.
 */
export async function serveAsService(
  dataDir: string,
  { json, join }: { json: boolean; join?: string | undefined },
): Promise<number> {
  const args = process.argv.slice(2);
  await makePrivateDirectory(dataDir);
  // A failure of chown is ignored, since a running node may remove a file meanwhile.
  spawnSync('chown', ['-R', 'lattice:', `${dataDir}/`]);
  if (!hasSystemd()) return runNode([...args, '--data', dataDir], 'inherit');
  if (args.some((word) => /^--(?!json$|data\b)/.test(word))) {
    const wasActive = systemctl('is-active') !== 'inactive';
    // Neither Ctrl-C nor a lost terminal may leave the service stopped.
    for (const signal of SIGNALS) process.on(signal, () => {});
    const apply = (): Promise<number> => {
      systemctl('stop');
      return runNode([...args, '--data', dataDir, '--json'], 'pipe');
    };
    const code = await (join === undefined ? apply() : replacingEmptySite(dataDir, apply));
    if (wasActive) systemctl('start');
    for (const signal of SIGNALS) process.removeAllListeners(signal);
    if (code !== EXIT.ok) return code;
  }
  systemctl('start');
  const deadlineMs = systemClock.monotonicMs() + START_MS_MAX;
  while (!statSync(BANNER_FILE, { throwIfNoEntry: false })?.size) {
    if (systemctl('is-active') !== 'active' || systemClock.monotonicMs() > deadlineMs)
      throw new LatticeError('UNREACHABLE', 'The service has not started; see `sudo journalctl -eu lattice`.');
    await delay(systemClock, POLL_MS);
  }
  const [endpoints, secrets] = [loadEndpoints(dataDir), readSecrets(dataDir)];
  // The saved link may have expired.
  if (secrets) endpoints.console = loginLink(new URL(endpoints.console).origin, secrets);
  return printResult(json, endpoints, banner(endpoints, { isService: true, hasSecrets: true }));
}

/** Runs the node as the service's user. With a pipe, it is stopped as soon as it reports that it is ready. */
async function runNode(args: string[], stdout: 'inherit' | 'pipe'): Promise<number> {
  const group = execFileSync('id', ['-g', 'lattice'], { encoding: 'utf8' }).trim();
  const asUser = ['--reuid=lattice', `--regid=${group}`, '--init-groups', '--pdeathsig=TERM'];
  const child = spawn('setpriv', [...asUser, '/usr/bin/lattice', ...args], { stdio: [0, stdout, 2] });
  for (const signal of SIGNALS) process.on(signal, () => child.kill(signal));
  child.stdout?.once('data', () => child.kill());
  return (await once(child, 'exit'))[0] ?? EXIT.failed;
}
