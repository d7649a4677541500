import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import type { SiteKeyRing } from '../../core/auth/index.ts';
import {
  ARTIFACT_VERSION_MAX,
  artifactNameSchema,
  CHUNK_BYTES,
  hashSchema,
  releaseSchema,
} from '../../core/device/artifacts/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { releaseFor } from '../admin/index.ts';
import type { Artifact, Artifacts } from '../devices/artifacts/index.ts';
import type { Rollouts } from '../devices/rollouts/index.ts';
import { answerErrors, checked } from './coordination/index.ts';
import { requireOperator } from './require-operator.ts';

const chunkParams = z.object({ chunk: hashSchema });
const releaseParams = z.object({
  name: artifactNameSchema,
  version: z.union([z.literal('newest'), z.coerce.number().int().min(1).max(ARTIFACT_VERSION_MAX)]),
});
export const lackingSchema = z.strictObject({ chunks: releaseSchema.shape.chunks });
/** A release with the hashes of all the chunks that it may have. */
const RELEASE_BYTES_MAX = 256 * 1024;

/**
 * Releases for devices. Devices read chunks/:chunk and releases/:name/:version (or `newest`). Operators put chunks (PUT, as they are), ask by
 * POST lacking which ones are needed, and then POST the release; POST releases/:name/:version/check reads every copy, …/remove takes it away.
 */
export function artifactRoutes(
  artifacts: Artifacts,
  rollouts: Pick<Rollouts, 'isNeeded'> | undefined,
  keys?: SiteKeyRing,
): FastifyPluginAsync {
  return async (scope) => {
    answerErrors(scope);
    scope.addContentTypeParser(
      'application/octet-stream',
      { parseAs: 'buffer', bodyLimit: CHUNK_BYTES },
      (_request, body, done) => done(null, body),
    );
    const found = async (params: unknown): Promise<Artifact> => {
      const { name, version } = checked(releaseParams, params);
      const artifact = await artifacts.get(name, version === 'newest' ? undefined : version);
      if (artifact !== undefined) return artifact;
      throw new LatticeError('ARTIFACT_UNKNOWN', `Artifact ${name} version ${version} not found.`);
    };

    scope.get('', async () =>
      (await artifacts.list()).map(({ manifest, release, atMs }) => ({
        ...{ ...manifest, publicKey: release.publicKey, atMs },
      })),
    );
    scope.get('/releases/:name/:version', { config: { isForDevices: true } }, async ({ params, headers }) => {
      const { release } = await found(params);
      return keys === undefined ? release : releaseFor(keys, release, headers.authorization);
    });
    scope.get('/chunks/:chunk', { config: { isForDevices: true } }, async ({ params }, reply) => {
      const { chunk } = checked(chunkParams, params);
      const bytes = await artifacts.read(chunk);
      if (bytes === undefined) throw new LatticeError('ARTIFACT_UNKNOWN', `No gateway has the chunk ${chunk}.`);
      return reply.type('application/octet-stream').send(bytes);
    });

    scope.post('/lacking', { bodyLimit: RELEASE_BYTES_MAX }, async (request) => {
      requireOperator(request);
      return { chunks: await artifacts.lacking(checked(lackingSchema, request.body).chunks) };
    });
    scope.put('/chunks/:chunk', async (request) => {
      requireOperator(request);
      const { chunk } = checked(chunkParams, request.params);
      return artifacts.put(chunk, checked(z.instanceof(Buffer), request.body));
    });
    scope.post('/releases', { bodyLimit: RELEASE_BYTES_MAX }, async (request) => {
      requireOperator(request);
      await artifacts.publish(checked(releaseSchema, request.body));
      return {};
    });
    scope.post('/releases/:name/:version/check', async (request) => {
      requireOperator(request);
      return artifacts.check(await found(request.params));
    });
    scope.post('/releases/:name/:version/remove', async (request) => {
      requireOperator(request);
      const { manifest } = await found(request.params);
      if (await rollouts?.isNeeded(manifest.name, manifest.version)) {
        throw new LatticeError('ROLLOUT_BUSY', `${manifest.name}@${manifest.version} is being rolled out.`);
      }
      await artifacts.remove(manifest);
      return { name: manifest.name, version: manifest.version };
    });
  };
}
