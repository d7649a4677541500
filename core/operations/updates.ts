import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import * as artifacts from '../device/artifacts/manifest.ts';
import { APP_PREFIX } from '../device/updates/tracks.ts';
import { whereSchema } from '../protocol/devices/device-labels.ts';

const { artifactNameSchema: name, releaseSchema } = artifacts;
const version = z.union([z.literal('newest'), z.coerce.number().int().min(1).max(artifacts.ARTIFACT_VERSION_MAX)]);
const slow = { isIdempotent: true, timeoutMs: 60_000 };
const ofChunk = { ...slow, params: z.object({ chunk: artifacts.hashSchema }) };
const ofRelease = { ...slow, params: z.object({ name, version }) };
/** Raises the body limit to fit the chunk hashes of the largest release. */
const withHashes = { ...slow, bodyLimit: 256 * 1024 };

const copiesSchema = z.object({
  chunks: z.int(),
  copiesMin: z.int().describe('The replica count of the least replicated chunk.'),
  gateways: z.array(
    z.object({ gateway: z.string(), whole: z.int().describe('Its intact chunks, or -1 if it is unreachable.') }),
  ),
});
export type CopiesReport = z.output<typeof copiesSchema>;

export const ARTIFACTS = {
  list: operation('GET /artifacts', 'List OTA releases.', {
    ...slow,
    console: true,
    response: z.array(artifacts.manifestSchema.extend({ publicKey: z.string(), atMs: z.number() })),
  }),
  reported: operation(
    'GET /artifacts/reported-programs',
    'Get the highest version of a program that a device reports.',
    {
      ...slow,
      response: z.object({ version: z.int() }),
    },
  ),
  nextVersion: operation('GET /artifacts/next-version/:name', 'Get the version number for the next release.', {
    ...slow,
    access: 'operator',
    params: z.object({ name }),
    response: z.object({ version: z.int() }),
  }),
  release: operation(
    'GET /artifacts/releases/:name/:version',
    'Get a signed release, as an operator or one of its targets. `version` is a number or `newest`.',
    { ...ofRelease, access: 'device', response: releaseSchema },
  ),
  chunk: operation(
    'GET /artifacts/chunks/:chunk',
    'Download a chunk by its hash, as an operator or a target of its release.',
    {
      ...ofChunk,
      access: 'device',
      responseType: 'application/octet-stream',
    },
  ),
  lacking: operation('POST /artifacts/lacking', 'Find the chunks that need uploading.', {
    ...withHashes,
    body: z.strictObject({ chunks: releaseSchema.shape.chunks }),
    response: z.object({ chunks: z.array(z.string()) }),
  }),
  upload: operation('PUT /artifacts/chunks/:chunk', 'Upload a chunk.', {
    ...ofChunk,
    body: z.instanceof(Uint8Array),
    response: z.object({ copies: z.int() }),
  }),
  publish: operation('POST /artifacts/releases', 'Publish a release after its chunks.', {
    ...withHashes,
    audit: 'artifact.put',
    body: releaseSchema,
  }),
  check: operation('POST /artifacts/releases/:name/:version/check', 'Verify every replica of a release.', {
    ...ofRelease,
    response: copiesSchema,
  }),
  remove: operation('POST /artifacts/releases/:name/:version/remove', 'Delete a release that no rollout needs.', {
    ...ofRelease,
    isIdempotent: false,
    audit: 'artifact.remove',
    response: z.object({ name: z.string(), version: z.int() }),
  }),
};

const pattern = z
  .string()
  .max(129)
  .regex(/^[\w.*-]+\/[\w.*-]+$/, 'SITE/DEVICE')
  .refine((text) => text.split('*').length <= 5, 'must contain at most 4 wildcards (*)');
const device = z.string().regex(/^[\w.-]{1,64}\/[\w.-]{1,64}$/, 'SITE/DEVICE');
const wave = z.strictObject({ share: z.number().gt(0).max(1).exactOptional(), count: z.int().min(1).exactOptional() });

const response = z
  .object({
    id: z.string(),
    name: z.string(),
    program: z.string().exactOptional().describe('The plain name, if the artifact is a program.'),
    version: z.int(),
    failingMax: z.number(),
    by: z.string(),
    startedAtMs: z.number(),
    phase: z
      .enum(['telling', 'watching', 'halting', 'halted', 'waiting', 'done'])
      .describe('`waiting`: its waves have ended, but some devices are `absent`.'),
    reason: z.string().exactOptional(),
    wave: z.int().describe('The current wave (a batch of devices that are updated together), counted from 1.'),
    waves: z.array(z.object({ devices: z.int(), updated: z.int(), failed: z.int(), away: z.int(), waiting: z.int() })),
    failures: z.array(z.object({ device: z.string(), reason: z.string() })),
    pending: z
      .array(z.object({ device: z.string(), state: z.string() }))
      .describe('What the first few devices that have neither updated nor failed are doing.'),
    absent: z.int().exactOptional().describe('The devices that get the program in a later rollout, once they connect.'),
    replacedBy: z.string().exactOptional().describe('A later rollout, because of which this halted one cannot resume.'),
  })
  .meta({ id: 'Rollout' });
export type RolloutView = z.output<typeof response>;

export const isApp = (artifact: string): boolean => artifact.startsWith(APP_PREFIX);
/** An artifact's name without the prefix of programs. */
export const plainName = (artifact: string): string => (isApp(artifact) ? artifact.slice(APP_PREFIX.length) : artifact);

/** The program of a profile. It is named by its content, so that the same declaration serves every site. */
export const programSchema = z
  .strictObject({
    name,
    digest: z.string().max(64).describe('The `label` of the uploaded release, such as `sha256:9f86…`.'),
    file: z.string().max(500).optional().describe('Its module, relative to the site file.'),
    include: z.array(z.string().max(500)).max(100).optional(),
  })
  .meta({ id: 'Program' });
export type Program = z.output<typeof programSchema>;

/** How a site file names it. The command line packs it, and sends the form above. */
export const programFileSchema = z.union([
  z.string().min(1).describe('The module, relative to this file.'),
  z.strictObject({ file: z.string().min(1), include: z.array(z.string()).optional() }),
]);

export const wavesSchema = z.array(wave).max(20);
export const ROLLOUT_DEFAULTS = {
  waves: [{ count: 1 }, { share: 0.1 }, { share: 0.5 }],
  failingMax: 0.05,
  patienceMs: 900_000,
};

const deploymentSchema = z
  .object({
    id: z.string(),
    program: z.string(),
    version: z.int(),
    selector: z.string().describe('Its devices, or its profile, in words.'),
    isHalted: z.boolean(),
    hasRelease: z.boolean().describe('False if its release was removed. No further device then gets the program.'),
    devices: z.int().describe('The devices for which no other deployment takes precedence.'),
    running: z.int().describe('Those of them that have reported the program as installed.'),
    by: z.string(),
  })
  .meta({ id: 'Deployment' });
export type DeploymentView = z.output<typeof deploymentSchema>;

export const DEPLOYMENTS = {
  list: operation('GET /deployments', 'List the standing deployments of programs.', {
    response: z.array(deploymentSchema),
  }),
  remove: operation('DELETE /deployments/:id', 'End a standing deployment.', {
    audit: 'deployment.remove',
    isSelfAudited: true,
  }),
};

export const ROLLOUTS = {
  list: operation('GET /rollouts', 'List OTA rollouts.', { console: true, response: z.array(response) }),
  start: operation('POST /rollouts', 'Start a staged rollout. That of a program becomes a standing deployment.', {
    audit: 'rollout.start',
    response,
    body: z.strictObject({
      name,
      version: artifacts.artifactVersionSchema.exactOptional(),
      devices: z.array(pattern).min(1).max(1_000).exactOptional().describe("Default with `where`: this site's."),
      where: whereSchema.min(1).exactOptional(),
      first: z.array(device).max(1_000).default([]),
      waves: wavesSchema,
      failingMax: z.number().min(0).max(1),
      patienceMs: z.int().min(1_000).max(604_800_000),
    }),
  }),
  programTargets: operation('POST /rollouts/program-targets', 'Find the platforms that a program would run on.', {
    isIdempotent: true,
    body: z.strictObject({ devices: z.array(pattern).min(1).max(1_000), where: whereSchema.min(1).optional() }),
    response: z.object({
      platforms: z
        .record(z.string(), z.string())
        .describe('Each platform, such as `linux arm64`, with one of its devices.'),
      omitted: z.array(z.string()).describe('The Pis whose shim would refuse a program.'),
    }),
  }),
  halt: operation('POST /rollouts/:id/halt', 'Halt a rollout.', { console: true, audit: 'rollout.halt', response }),
  resume: operation('POST /rollouts/:id/resume', 'Resume a halted rollout.', {
    console: true,
    audit: 'rollout.resume',
    response,
  }),
};
