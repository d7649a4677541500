import { dirname } from 'node:path';
import type { Import } from './imports.ts';

const PART = /^(?:broker|dashboards|device-sim|firmware-shim|gateway|migrations|server|store)\//;

/** The folders and files of cli/ that may import a part. Every other command calls the gateway's operations. */
export const USERS_OF_PARTS: readonly string[] = [
  // What must work while the gateways are down.
  'cli/offline/',
  // The commands that start or install a part.
  'cli/commands/broker.ts',
  'cli/commands/chaos/',
  'cli/commands/console.ts',
  'cli/commands/flash.ts',
  'cli/commands/flash-site.ts',
  'cli/commands/gateway/command.ts',
  'cli/commands/serve/',
  'cli/commands/service/',
  'cli/commands/shim.ts',
  'cli/commands/sim/',
  'cli/commands/store/command.ts',
  'cli/commands/time/serve.ts',
  'cli/commands/up/',
];

const mayUseParts = (file: string): boolean => USERS_OF_PARTS.some((path) => file.startsWith(path));

/** Whether the command line or the console imports the internals of a part. */
export function reachesIntoPart({ from, to }: Import): boolean {
  if (!PART.test(to)) return false;
  if (from.startsWith('dashboards/')) return !to.startsWith('dashboards/');
  if (!from.startsWith('cli/') || to === 'dashboards/grafana/index.ts') return false;
  return !mayUseParts(from);
}

/** The other commands that may import cli/offline, which would otherwise be a way around the rule above. Paths are in cli/commands. */
export const OFFLINE_CALLERS: Readonly<Record<string, readonly string[]>> = {
  'revoke access or recover a password': [
    'device/accounts.ts',
    'device/bulk-access.ts',
    'device/command.ts',
    'key/command.ts',
    'key/rotate.ts',
    'user/users.ts',
  ],
  'drain or remove a node': ['drain/command.ts', 'node/nodes.ts'],
  "work on a node's files or on its store": [
    'backup/command.ts',
    'backup/schedule.ts',
    'site/command.ts',
    'store/import.ts',
    'store/store.ts',
  ],
  diagnose: ['doctor/command.ts', 'gap/damage.ts', 'gap/gaps.ts', 'status/command.ts', 'top/top.ts'],
  'make a dry run without a site': ['decode/decode.ts', 'detect.ts'],
  "sign audit entries with the user's own key": ['audit/audit.ts'],
};

/** Whether a file that may import no part imports one that may, other than to register or run that file's command. */
export function reachesThroughException({ from, to }: Import): boolean {
  if (!from.startsWith('cli/') || mayUseParts(from) || !mayUseParts(to)) return false;
  if (!to.startsWith('cli/offline/')) return from !== 'cli/program.ts' && from !== `${dirname(to)}/command.ts`;
  return !Object.values(OFFLINE_CALLERS)
    .flat()
    .some((path) => from === `cli/commands/${path}`);
}
