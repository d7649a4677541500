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
  // The process that a gateway starts for each backup, and the dry runs of a gateway's decoder and detector without a site.
  'cli/commands/backup/take/',
  'cli/commands/decode/decode.ts',
  'cli/commands/detect/detect.ts',
];

/** Whether the command line or the console imports the internals of a part. */
export function reachesIntoPart({ from, to }: Import): boolean {
  if (!PART.test(to)) return false;
  if (from.startsWith('dashboards/')) return !to.startsWith('dashboards/');
  if (!from.startsWith('cli/') || to === 'dashboards/grafana/index.ts') return false;
  return !USERS_OF_PARTS.some((path) => from.startsWith(path));
}
