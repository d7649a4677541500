import { spawnSync } from 'node:child_process';
import type { TestProject } from 'vitest/node';
import {
  ARE_PEERS_REQUIRED,
  CONDA_PEERS,
  type CondaPeer,
  condaCommand,
  condaPrefix,
  FULL_PEERS,
  isInstalled,
  missingPackages,
  OPENAPI_TYPESCRIPT,
  type Peer,
} from './peers.ts';

/** Small packages, which install in seconds. The quick suite uses the other peers only if they are already there. */
const QUICK_PEERS: readonly Peer[] = ['mosquitto_pub', 'mosquitto_sub', 'curl'];

/**
 * Installs missing peers when running as root with apt-get, and conda-forge's with micromamba and npm's with npm, unless LATTICE_TEST_INSTALL=0.
 * Vitest calls this for each project that has files to run.
 */
export default function installPeers({ name }: TestProject): void {
  if (process.env['LATTICE_TEST_INSTALL'] === '0') return;
  if (!name.startsWith('quick')) for (const peer of Object.keys(CONDA_PEERS)) installFromConda(peer as CondaPeer);
  if (!name.startsWith('quick')) installFromNpm(OPENAPI_TYPESCRIPT);
  if (process.getuid?.() !== 0) return;
  const packages = ARE_PEERS_REQUIRED || !name.startsWith('quick') ? missingPackages() : missingPackages(QUICK_PEERS);
  if (name === 'full') packages.push(...missingPackages(FULL_PEERS));
  if (packages.length === 0 || !aptGet('--version')) return;
  process.stdout.write(`Installing test peers (LATTICE_TEST_INSTALL=0 disables this): ${packages.join(' ')} …\n`);
  // A CI machine is discarded, so dpkg need not sync each file.
  const options = process.env['CI'] ? ['-o', 'Dpkg::Options::=--force-unsafe-io'] : [];
  const install = (): boolean => aptGet('install', '--yes', '--no-install-recommends', ...options, ...packages);
  if (install()) return;
  // A fresh machine has no package lists yet.
  aptGet('update');
  if (install()) return;
  process.stdout.write('apt-get could not install them.\n');
  // Disable installation, so that the remaining Vitest projects do not retry it.
  process.env['LATTICE_TEST_INSTALL'] = '0';
}

function installFromConda(peer: CondaPeer): void {
  if (isInstalled(condaCommand(peer)) || !isInstalled('micromamba')) return;
  process.stdout.write(`Installing ${peer} into ${condaPrefix(peer)} (LATTICE_TEST_INSTALL=0 disables this) …\n`);
  const args = ['create', '-y', '-p', condaPrefix(peer), '-c', 'conda-forge', CONDA_PEERS[peer]];
  if (spawnSync('micromamba', args, { stdio: 'ignore' }).status !== 0)
    process.stdout.write('micromamba could not install it.\n');
}

function installFromNpm({ packages, prefix, command }: typeof OPENAPI_TYPESCRIPT): void {
  if (isInstalled(command)) return;
  process.stdout.write(`Installing ${packages[0]} into ${prefix} (LATTICE_TEST_INSTALL=0 disables this) …\n`);
  const args = ['install', '--prefix', prefix, '--ignore-scripts', '--no-audit', '--fetch-retries=0', ...packages];
  if (spawnSync('npm', args, { stdio: 'ignore' }).status !== 0) process.stdout.write('npm could not install it.\n');
}

function aptGet(...args: string[]): boolean {
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  return spawnSync('apt-get', args, { stdio: 'ignore', env }).status === 0;
}
