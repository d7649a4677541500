import { type Import, siblingsOf } from './imports.ts';

/**
 * The folders of each part, lowest layer first. A folder imports only from lower layers.
 * biome.json has the rule between parts. It cannot express this one, because it matches import paths without resolving them.
 */
const LAYERS: Record<string, readonly (readonly string[])[]> = {
  core: [
    ['base'],
    ['protocol'],
    ['auth'],
    ['net'],
    ['clients'],
    ['history', 'inputs'],
    ['device'],
    ['site'],
    ['operations'],
    ['coordination', 'hub', 'imports'],
  ],
  broker: [
    ['clock-eras', 'properties', 'topic-filters'],
    ['federation', 'persistence'],
    ['config', 'load-balancing', 'replication', 'session-migration'],
    ['feed'],
    ['mqtt'],
    ['bridge', 'http-input', 'monitoring', 'session-failover'],
    ['wiring'],
  ],
  gateway: [
    ['series'],
    ['cluster', 'outputs'],
    ['collections'],
    ['metrics', 'settings'],
    ['clock-sync', 'devices', 'jobs'],
    ['pipeline'],
    ['admin', 'analytics'],
    ['edits', 'history'],
    ['api', 'archive', 'latest'],
    ['wiring'],
    ['features'],
  ],
  store: [['engine'], ['influxql'], ['scan'], ['group', 'rollups'], ['http'], ['local']],
  cli: [['arguments', 'clients'], ['views'], ['offline'], ['commands']],
};

/** Why an import breaks the layering, or undefined if it does not. */
export function layerViolation(edge: Import): string | undefined {
  const { parent, importer, imported } = siblingsOf(edge);
  const layers = LAYERS[parent];
  if (layers === undefined || importer.endsWith('.ts') || imported.endsWith('.ts')) return undefined;
  const layerOf = (folder: string): number => layers.findIndex((layer) => layer.includes(folder));
  const unlisted = [importer, imported].find((folder) => layerOf(folder) < 0);
  if (unlisted !== undefined) return `${parent}/${unlisted} has no layer`;
  return layerOf(imported) < layerOf(importer) ? undefined : `${parent}/${imported} is not below ${parent}/${importer}`;
}
