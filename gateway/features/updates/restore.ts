import { releaseFor } from '../../admin/index.ts';
import { type RestorePolicy, withFields } from '../../collections/index.ts';

export const releasesRestore: RestorePolicy = {
  prefix: 'lattice/fleet/releases/artifacts/',
  separated: (entry, keys) =>
    withFields(entry, { release: releaseFor(keys, JSON.parse(entry.value).release, undefined) }),
};
