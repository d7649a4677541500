import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { parseBasicAuth, type SiteKeyRing } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { CHUNK_BYTES, checkedManifest } from '../../../core/device/artifacts/index.ts';
import { ARTIFACTS, DEPLOYMENTS, isApp, ROLLOUTS } from '../../../core/operations/updates.ts';
import { releaseFor } from '../../admin/index.ts';
import { actorOf } from '../../api/index.ts';
import { type Route, requireOperator, router } from '../../api/router.ts';
import type { Artifact, Artifacts } from '../../devices/artifacts/index.ts';
import type { Rollouts } from '../../devices/rollouts/index.ts';
import type { Deployments } from './deployments.ts';

/**
 * The artifact routes, as a plugin so that only they accept a binary body. `keys` re-sign releases after a key rotation.
 * `makeRoom` runs before a program is published. `wantedBy` gives the releases that a device is told to install.
 * `reportedVersion` gives the highest version of a program that a device reports.
 */
export function artifactRoutes(
  artifacts: Artifacts,
  rollouts?: Rollouts,
  keys?: SiteKeyRing,
  makeRoom?: () => Promise<void>,
  wantedBy: (device: string) => { name: string; version: number }[] = () => [],
  reportedVersion = (): number => 0,
): FastifyPluginAsync {
  const found = async ({ name, version }: { name: string; version: number | 'newest' }): Promise<Artifact> => {
    const artifact = await artifacts.get(name, version === 'newest' ? undefined : version);
    if (artifact !== undefined) return artifact;
    throw new LatticeError('ARTIFACT_UNKNOWN', `Artifact ${name} version ${version} not found.`);
  };
  /** A release may hold secrets, so only operators and its targets get it. A device has no `identity`; its password has been checked. */
  const assertMayDownload = async (
    request: FastifyRequest,
    isAsked: (artifact: Artifact) => boolean,
  ): Promise<void> => {
    if (request.identity !== undefined) return requireOperator(request);
    for (const { name, version } of wantedBy(parseBasicAuth(request.headers.authorization)?.username ?? '')) {
      const artifact = await artifacts.get(name, version);
      if (artifact !== undefined && isAsked(artifact)) return;
    }
    throw new LatticeError('ARTIFACT_UNKNOWN', 'No such release is rolled out to this device.');
  };
  return async (scope) => {
    const route = router(scope);
    const asChunk = { parseAs: 'buffer', bodyLimit: CHUNK_BYTES } as const;
    scope.addContentTypeParser('application/octet-stream', asChunk, (_request, body, done) => done(null, body));
    route(ARTIFACTS.list, async () =>
      (await artifacts.list()).map(({ manifest, release, atMs }) => ({
        ...manifest,
        publicKey: release.publicKey,
        atMs,
      })),
    );
    route(ARTIFACTS.reported, async () => ({ version: reportedVersion() }));
    // After a restore, a Pi may have a version that the site has forgotten, and would take a new program of that number for its own.
    route(ARTIFACTS.nextVersion, async ({ params: { name } }) => ({
      version: 1 + Math.max(await artifacts.newestVersion(name), isApp(name) ? reportedVersion() : 0),
    }));
    route(ARTIFACTS.release, async ({ params }, request) => {
      const asked = await artifacts.get(params.name, params.version === 'newest' ? undefined : params.version);
      const isAsked = ({ manifest }: Artifact) =>
        manifest.name === params.name && manifest.version === asked?.manifest.version;
      await assertMayDownload(request, isAsked);
      const { release } = asked ?? (await found(params));
      return keys === undefined ? release : releaseFor(keys, release, request.headers.authorization);
    });
    route(ARTIFACTS.chunk, async ({ params: { chunk } }, request) => {
      await assertMayDownload(request, ({ release }) => release.chunks.includes(chunk));
      const bytes = await artifacts.read(chunk);
      if (bytes !== undefined) return bytes;
      throw new LatticeError('ARTIFACT_UNKNOWN', `No gateway has the chunk ${chunk}.`);
    });
    route(ARTIFACTS.lacking, async ({ body }) => ({ chunks: await artifacts.lacking(body.chunks) }));
    route(ARTIFACTS.upload, ({ params, body }) => artifacts.put(params.chunk, body as Buffer));
    route(ARTIFACTS.publish, async ({ body }) => {
      if (isApp(checkedManifest(body).name)) await makeRoom?.();
      await artifacts.publish(body);
    });
    route(ARTIFACTS.check, async ({ params }) => artifacts.check(await found(params)));
    route(ARTIFACTS.remove, async ({ params }) => {
      const { name, version } = (await found(params)).manifest;
      if (await rollouts?.isNeeded(name, version)) {
        throw new LatticeError('ROLLOUT_BUSY', `${name}@${version} is being rolled out.`);
      }
      await artifacts.remove({ name, version });
      return { name, version };
    });
  };
}

export function rolloutRoutes(route: Route, rollouts: Rollouts, deployments: Deployments): void {
  route(DEPLOYMENTS.list, () => deployments.list());
  route(DEPLOYMENTS.remove, ({ params: { id } }, request) => deployments.remove(id, actorOf(request)));
  route(ROLLOUTS.list, () => rollouts.list());
  route(ROLLOUTS.start, ({ body, user }) => (isApp(body.name) ? deployments : rollouts).begin(body, user));
  route(ROLLOUTS.halt, ({ params, user }) => rollouts.halt(params.id, user));
  route(ROLLOUTS.resume, ({ params }) => rollouts.resume(params.id));
}
