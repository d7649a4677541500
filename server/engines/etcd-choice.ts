import { resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { systemRandom } from '../../core/base/random/index.ts';
import { systemClock as clock } from '../../core/base/time/index.ts';
import { etcdPrefixOf, type SavedEngines } from '../../core/site/local-mesh/index.ts';
import { loginIn, parseEngineUrl } from './urls.ts';

type EtcdChoice = NonNullable<SavedEngines['etcd']>;

const TIMEOUT_MS = 5_000;
const FILES = { caFile: 'LATTICE_ETCD_CA_FILE', certFile: 'LATTICE_ETCD_CERT_FILE', keyFile: 'LATTICE_ETCD_KEY_FILE' };

/** Resolves `--etcd` to connection settings, and tests changed ones with a read. Throws USAGE, ETCD_UNAVAILABLE. */
export async function chooseEtcd(
  list: string,
  saved: EtcdChoice | undefined,
  siteId: string,
  env: NodeJS.ProcessEnv,
): Promise<EtcdChoice> {
  const members = list.split(',').map((text) => parseEngineUrl('--etcd', text, 'http://localhost:2379, or `off`'));
  const endpoints = members.map(({ url }) => url);
  const withPath = endpoints.find((url) => new URL(url).pathname !== '/');
  if (withPath !== undefined) throw new LatticeError('USAGE', `--etcd takes URLs without a path, unlike ${withPath}.`);
  const files = Object.entries(FILES).flatMap(([key, name]) => (env[name] ? [[key, resolve(env[name])]] : []));
  const choice: EtcdChoice = Object.assign(
    // Reuse the saved login only if an endpoint is unchanged, so that the password is never sent to another cluster.
    { ...(endpoints.some((url) => saved?.endpoints.includes(url)) && saved) },
    { endpoints, prefix: saved?.prefix ?? etcdPrefixOf(siteId) },
    ...[Object.fromEntries(files), loginIn(env, 'LATTICE_ETCD'), ...members.map(({ login }) => login)],
  );
  if (!isDeepStrictEqual(choice, saved)) await tryEtcd(choice);
  return choice;
}

async function tryEtcd(choice: EtcdChoice): Promise<void> {
  const { etcdDriverSchema, openEtcdCoordinator } = await import('../../gateway/cluster/coordination/index.ts');
  const { data: config, error } = etcdDriverSchema.safeParse({ driver: 'etcd', ...choice });
  if (config === undefined) throw new LatticeError('USAGE', `--etcd: ${error.issues[0]?.message}.`);
  const etcd = await openEtcdCoordinator(config, { clock, random: systemRandom() }).catch((cause: unknown) => {
    throw cause instanceof LatticeError ? cause : new LatticeError('USAGE', `--etcd: ${messageOf(cause)}.`, { cause });
  });
  try {
    await etcd.get('lattice/ping', { timeoutMs: TIMEOUT_MS });
  } catch (cause) {
    const [where, reason] = [`etcd at ${choice.endpoints.join(', ')}`, messageOf(cause).replace(/\.$/, '')];
    if (['COORDINATION_UNAVAILABLE', 'COORDINATION_TIMEOUT'].includes(codeOf(cause))) {
      const detail = `${where} did not answer (${reason}). Check the client URLs, and that a quorum of its members is running.`;
      throw new LatticeError('ETCD_UNAVAILABLE', detail, { cause });
    }
    const advice = `Set LATTICE_ETCD_USERNAME and LATTICE_ETCD_PASSWORD to a user who may write to ${choice.prefix}`;
    throw new LatticeError('ETCD_UNAVAILABLE', `${where} refused the login (${reason}). ${advice}.`, { cause });
  } finally {
    await etcd.close();
  }
}
