import { existsSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { pasteableCommand } from '../../../core/base/command/pasteable-command.ts';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { serviceFolder, syncDirectory, writeFileAtomic } from '../../../core/base/files/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import {
  coordinatorIn,
  LOOPBACK,
  loadSecrets,
  loadSettings,
  readCounts,
  settleNetwork,
  siteEngines,
} from '../../../core/site/local-mesh/index.ts';
import { isTrialFolder, trialRefusal } from '../../../core/site/trial/index.ts';
import { type OfflineKv, openOfflineKv } from '../../../gateway/cluster/bootstrap/index.ts';
import { RESTORE_POLICIES } from '../../../gateway/features/restore.ts';
import { SETTING_KEYS } from '../../../gateway/settings/index.ts';
import { ownRecord, readState } from '../../../server/folder.ts';
import { type NodeSetup, STORE_COPIES } from '../../../server/plan.ts';
import { firstState } from '../../../server/prepare.ts';
import { refuse } from '../../../server/refuse.ts';
import { activeNodes, partId } from '../../../server/roster.ts';
import { confirm } from '../../clients/edits.ts';
import { inDataFolder, SEPARATION_MARK } from '../data-folder/lifecycle.ts';
import { separateFolder } from './separate-folder.ts';

type Options = { data: string; json: boolean; yes: boolean; keepStore: boolean; encryptionKeyFile?: string };

const list = (title: string, lines: string[]): string => [title, ...lines].join('\n  - ');

export async function separate(options: Options): Promise<number> {
  const dataDir = resolve(options.data);
  if (!existsSync(join(dataDir, 'secrets.json'))) throw new LatticeError('USAGE', `${dataDir} holds no site.`);
  if (isTrialFolder(dataDir)) throw trialRefusal('become a site of its own');
  const { uid } = statSync(dataDir);
  // Root would leave files that the folder's owner cannot use. The Debian service's folder is exempt, since it is chowned at each start.
  if (process.getuid?.() === 0 && uid !== 0 && dataDir !== serviceFolder())
    refuse(`Run this as the folder's owner: sudo -u '#${uid}' lattice site separate --data ${shellQuote(dataDir)}`);
  async function work(): Promise<number> {
    const network = await settleNetwork(dataDir, { listen: LOOPBACK });
    const state = (await readState(dataDir)) ?? firstState({}, network);
    const setup = { dataDir, network, state, settings: loadSettings(dataDir), secrets: await loadSecrets(dataDir) };
    const kv = await openWhole(setup, options);
    const mark = join(dataDir, SEPARATION_MARK);
    // The marker file saves the list of changes, since after an interrupted run the list could no longer be computed in full.
    const begun = existsSync(mark) && tryParseJson<ReturnType<typeof describe>>(readFileSync(mark));
    const { changes, next } = begun || describe(setup, kv, options);
    if (!options.yes) io().stderr.write(`${list(`This makes ${dataDir} a site of its own, for good:`, changes)}\n`);
    await confirm('Is this the copy, and not the original?', options.yes);
    await writeFileAtomic(mark, JSON.stringify({ changes, next }));
    await separateFolder(setup, kv, options.keepStore);
    rmSync(mark);
    await syncDirectory(dataDir);
    const text = `${list(`${dataDir} is now a site of its own:`, changes)}\n\n${list('Next:', next)}`;
    return printResult(options.json, { dataDir, changes, next }, text);
  }
  return inDataFolder(dataDir, work, options.encryptionKeyFile, { isSeparating: true });
}

/**
 * Opens the KV store of a copied data folder. Throws REFUSED_FOR_SAFETY unless the copy holds all of the site's data, and can run without
 * the original site's machines and folders.
 */
async function openWhole({ dataDir, state, settings }: NodeSetup, { keepStore }: Options): Promise<OfflineKv> {
  const { file, sections } = settings;
  const [own, engines, byHand] = [ownRecord(state), siteEngines(settings), siteEngines({ sections })];
  if (Object.values(sections).some((section) => 'dataDir' in Object(section)))
    refuse(`Remove dataDir from ${file}, and copy those folders into ${dataDir}: they may be the original's.`);
  if (coordinatorIn(byHand)) refuse(`Remove gateway.agreement from ${file}: the original uses that coordinator.`);
  if (byHand.store && !keepStore)
    refuse(`Remove gateway.store from ${file}, or add --keep-store if the original does not use it.`);
  const isWhole =
    (['broker', 'gateway', 'store'] as const).every((role) => own.roles.includes(role)) &&
    (engines.store || activeNodes(state.nodes, 'store').length <= STORE_COPIES) &&
    Object.values(readCounts(dataDir) ?? {}).every((count) => count === 1);
  const kv =
    isWhole && (await openOfflineKv(join(dataDir, partId(own, 'gateway')), !coordinatorIn(engines), systemClock));
  return (
    kv ||
    refuse(
      `${dataDir} is not one node with all of its site's data. Restore a backup with --single-node, and separate that folder before you start it.`,
    )
  );
}

function describe({ dataDir, state, settings }: NodeSetup, kv: OfflineKv, { keepStore }: Options) {
  const has = (prefix: string): boolean => kv.entries().some(({ key }) => key.startsWith(prefix));
  const [command, engines] = [pasteableCommand(dataDir), siteEngines(settings)];
  const notes = RESTORE_POLICIES.flatMap(({ prefix, separation }) => (separation && has(prefix) ? separation : []));
  const changes = [
    'The site key, the certificate authority and the passwords of operator and reader are new.',
    'Device logins, sessions, invitations, recovery codes, join tokens and links to boards no longer work here.',
    activeNodes(state.nodes).length > 1 && 'The other nodes are removed.',
    state.floating && 'It has no floating address.',
    ...notes.map(({ change }) => change),
    coordinatorIn(engines) && 'It uses Raft instead of etcd or ZooKeeper.',
    engines.store && !keepStore && 'It uses the embedded store. The readings in the external store stay there.',
  ];
  const deletion = command(`data delete --device '*' --to ${new Date(systemClock.wallMs()).toISOString()}`);
  const next = [
    `Remove any ${keepStore ? '' : '--store, '}--etcd, --zookeeper, --floating-address and --join from its service.`,
    `Start its service, or run: ${command('serve')}`,
    `Give each device here a new login, and remove the others: ${command('device rotate NAME')}`,
    `It still has the original's readings, which \`hub connect --history\` or \`hub backfill\` would store again under the new name. To delete them here first: ${deletion}`,
    `To use a hub, invite this site there under a new name, and run: ${command('hub connect TOKEN')}`,
    "Check the users, their passwords, contacts and polled devices, which are still the original's.",
    ...notes.map(({ next }) => next && `${next[0]}: ${command(next[1])}`),
    existsSync(join(dataDir, 'backups')) && `Delete ${join(dataDir, 'backups')}: it holds the original's keys.`,
    has(SETTING_KEYS.value('publicUrl')) && `Replace the original's URL: ${command('site set --public-url URL')}`,
    state.floating && "Remove the original's floating address from this machine's keepalived.",
    existsSync(settings.file) && `Check ${settings.file} for the original's bridges, outputs and certificates.`,
  ];
  return {
    changes: changes.filter((line) => typeof line === 'string'),
    next: next.filter((line) => typeof line === 'string'),
  };
}
