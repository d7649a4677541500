import { join, posix } from 'node:path';
import { z } from 'zod';
import { loadConfig } from '../../base/config/index.ts';
import { existsMirrored, writeMirrored } from '../../base/files/index.ts';
import { storeTargetSchema } from '../../clients/store-client/index.ts';

export const ENGINES_FILE = 'engines.json';

/** The last `--store` of a site; without `target`, the embedded store. Of two nodes' choices, the later one wins. */
export const storeChoiceSchema = z.object({ chosenMs: z.int(), target: storeTargetSchema.optional() });
export type StoreChoice = z.infer<typeof storeChoiceSchema>;

/** The saved `--store`, and `--etcd` or `--zookeeper`. Secret: it includes their credentials. */
export const savedEnginesSchema = z.object({
  store: storeChoiceSchema.optional(),
  /** The `--store` and `--store-database` of this node's last start, without a login. It is outdated once another node has switched the site's store. */
  storeOption: z.string().optional(),
  etcd: z
    .object({
      endpoints: z.array(z.string()),
      prefix: z.string(),
      username: z.string().optional(),
      password: z.string().optional(),
      caFile: z.string().optional(),
      certFile: z.string().optional(),
      keyFile: z.string().optional(),
    })
    .optional(),
  zookeeper: z
    .object({
      endpoints: z.array(z.string()),
      path: z.string(),
      username: z.string().optional(),
      password: z.string().optional(),
    })
    .optional(),
});
export type SavedEngines = z.infer<typeof savedEnginesSchema>;

/** Throws CONFIG_UNREADABLE. */
export function readEngines(dataDir: string): SavedEngines {
  const path = join(dataDir, ENGINES_FILE);
  return existsMirrored(path) ? loadConfig(path, savedEnginesSchema, 'CONFIG_UNREADABLE') : {};
}

export function saveEngines(dataDir: string, engines: SavedEngines): Promise<void> {
  return writeMirrored(join(dataDir, ENGINES_FILE), `${JSON.stringify({ version: 1, ...engines }, null, 2)}\n`);
}

/** The etcd key prefix. It separates sites that share a cluster, and a new or restored site from an old one's keys. */
export const etcdPrefixOf = (uniqueId: string): string => `lattice/site-${uniqueId.slice(0, 8)}/`;

/** The site's znode, for the same purpose. */
export const zooKeeperPathOf = (chroot: string, uniqueId: string): string =>
  posix.join(chroot, `site-${uniqueId.slice(0, 8)}`);

/** The same engines, with another etcd prefix or ZooKeeper path. */
export function withNewNamespace({ etcd, zookeeper, ...engines }: SavedEngines, uniqueId: string): SavedEngines {
  return {
    ...engines,
    ...(etcd && { etcd: { ...etcd, prefix: etcdPrefixOf(uniqueId) } }),
    ...(zookeeper && { zookeeper: { ...zookeeper, path: zooKeeperPathOf(posix.dirname(zookeeper.path), uniqueId) } }),
  };
}
