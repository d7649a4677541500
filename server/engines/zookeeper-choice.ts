import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { hostPort, parseHost } from '../../core/net/index.ts';
import { type SavedEngines, zooKeeperPathOf } from '../../core/site/local-mesh/index.ts';
import { loginIn } from './urls.ts';

type ZooKeeperChoice = NonNullable<SavedEngines['zookeeper']>;

const CLIENT_PORT = 2_181;
const CHROOT = '/lattice';

/**
 * Resolves `--zookeeper` to connection settings, and tests changed ones. `isInUse` means that the site has data under the saved
 * path. Throws USAGE, REFUSED_FOR_SAFETY, ZOOKEEPER_UNAVAILABLE.
 */
export async function chooseZooKeeper(
  text: string,
  saved: ZooKeeperChoice | undefined,
  { siteId, env, isInUse }: { siteId: string; env: NodeJS.ProcessEnv; isInUse: boolean },
): Promise<ZooKeeperChoice> {
  const [, hosts = '', chroot] = /^([^/]*)(\/.*)?$/s.exec(text.trim()) ?? [];
  const endpoints = [...new Set(hosts.split(',').map(parseMember))];
  const path = saved
    ? posix.join(chroot ?? posix.dirname(saved.path), posix.basename(saved.path))
    : zooKeeperPathOf(chroot ?? CHROOT, siteId);
  if (isInUse && saved && path !== saved.path) {
    const detail = `This site's data is in ${saved.path}. To move it, run \`lattice backup\`, restore it into a new folder, and start that with the new --zookeeper.`;
    throw new LatticeError('REFUSED_FOR_SAFETY', detail);
  }
  // Reuse the saved login only if a member is unchanged, so that the password is never sent to another ensemble.
  const isSameEnsemble = endpoints.some((member) => saved?.endpoints.includes(member));
  const choice = { ...(isSameEnsemble && saved), endpoints, path, ...loginIn(env, 'LATTICE_ZOOKEEPER') };
  if (!isDeepStrictEqual(choice, saved)) await tryZooKeeper(choice);
  return choice;
}

/** The error does not quote the text, which may contain a password. */
function parseMember(text: string): string {
  const [, name = '', port = CLIENT_PORT] = /^(\[.*\]|[^:]*)(?::(\d+))?$/.exec(text.trim()) ?? [];
  const host = parseHost(name);
  if (host !== undefined) return hostPort(host, Number(port));
  const form = 'HOST:PORT,HOST:PORT and an optional /CHROOT at the end, such as zk1:2181,zk2:2181/lattice, or `off`';
  throw new LatticeError('USAGE', `--zookeeper needs ${form}.`);
}

async function tryZooKeeper(choice: ZooKeeperChoice): Promise<void> {
  const { checkZooKeeper, zooKeeperDriverSchema } = await import('../../gateway/cluster/coordination/index.ts');
  const { data: config, error } = zooKeeperDriverSchema.safeParse({ driver: 'zookeeper', ...choice });
  if (config === undefined)
    throw new LatticeError('USAGE', `--zookeeper: ${String(error.issues[0]?.path[0])} ${error.issues[0]?.message}.`);
  await checkZooKeeper(config, systemClock).catch((cause: unknown) => {
    const detail =
      codeOf(cause) === 'COORDINATION_REJECTED'
        ? `ZooKeeper refused access (${messageOf(cause)}). Check LATTICE_ZOOKEEPER_USERNAME and LATTICE_ZOOKEEPER_PASSWORD, and that this user may create ${choice.path}.`
        : `ZooKeeper did not answer (${messageOf(cause)}). Check the client ports, and that a quorum of its members is running.`;
    throw new LatticeError('ZOOKEEPER_UNAVAILABLE', detail, { cause });
  });
}
