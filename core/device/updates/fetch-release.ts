import type { Agent } from 'node:http';
import { decodeJson } from '../../base/bytes/index.ts';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import { systemClock } from '../../base/time/index.ts';
import { gatewayRequest } from '../../clients/gateway-client/index.ts';
import { httpRequest, transportOf } from '../../net/http/request.ts';
import { hostOf, tlsUrl, withHost } from '../../net/index.ts';
import { checkedManifest, chunkHash, type Manifest, type Release, releaseSchema } from '../artifacts/index.ts';
import { certificateError, type DeviceTls, downloadTlsOptions, siteCasIn } from '../tls/index.ts';
import type { SlotWriter } from './store.ts';
import type { WantedRelease } from './wanted-release.ts';

export interface FetchReleaseOptions {
  wanted: WantedRelease;
  /** Public keys; one of them must have signed the release. */
  trustedKeys: readonly string[];
  /** The Authorization header for the gateways. */
  authorization?: string | undefined;
  /** With a site's CA, the device downloads with HTTPS, also from the ports of http:// URLs. */
  tls?: DeviceTls | undefined;
  /** Where the gateways may have moved since the rollout named them. Used only with a site's CA. */
  otherHost?: string | undefined;
  begin: (chunks: readonly string[]) => Promise<SlotWriter>;
  signal: AbortSignal;
}

type Download = FetchReleaseOptions & { agent?: Agent };

const ANSWER_TIMEOUT_MS = 30_000;
const NEAREST_TIMEOUT_MS = 3_000;
/** Far more than a chunk or a release's description. */
const ANSWER_BYTES_MAX = 64 * 1024 ** 2;

/**
 * Downloads a release from the fastest gateway, falling back to the others, and verifies each chunk. Rejects with UNREACHABLE,
 * CERTIFICATE_INVALID or ARTIFACT_UNKNOWN (possibly transient), ARTIFACT_INVALID if every copy is damaged, or ARTIFACT_UNTRUSTED.
 */
export async function fetchRelease(options: FetchReleaseOptions): Promise<Manifest> {
  const { wanted, tls, otherHost } = options;
  // Use HTTPS only with a site CA. Otherwise TLS may come from an MQTT-only proxy, and the device could not verify a gateway.
  if (tls?.ca === undefined || siteCasIn(tls.ca).length === 0) return download(options, wanted.from);
  const agent = new (transportOf('https:').Agent)({ ...downloadTlsOptions(tls), keepAlive: true });
  const from = wanted.from.map(tlsUrl);
  if (otherHost && !from.map(hostOf).includes(otherHost))
    from.push(...new Set(from.map((url) => withHost(url, otherHost))));
  return download({ ...options, agent }, from).finally(() => agent.destroy());
}

async function download(options: Download, from: readonly string[]): Promise<Manifest> {
  const { wanted, trustedKeys, begin, signal } = options;
  const gateways = await nearestFirst(from, options);
  const { release, manifest } = await fromAny(gateways, async (gateway) => {
    const { name, version } = wanted;
    const found = await get(options, `${gateway}/artifacts/releases/${name}/${version}`);
    return checkedRelease(decodeJson(found), wanted, trustedKeys);
  });
  const writer = await begin(release.chunks);
  for (const chunk of release.chunks.slice(writer.written)) {
    signal.throwIfAborted();
    await writer.write(await fromAny(gateways, (gateway) => fetchChunk(options, gateway, chunk)));
  }
  await writer.finish();
  return manifest;
}

function checkedRelease(
  json: unknown,
  { name, version }: WantedRelease,
  trustedKeys: readonly string[],
): { release: Release; manifest: Manifest } {
  const { data: release, error } = releaseSchema.safeParse(json);
  if (release === undefined)
    throw new LatticeError('ARTIFACT_INVALID', 'A gateway sent an invalid release.', { cause: error });
  const manifest = checkedManifest(release, trustedKeys);
  if (manifest.name === name && manifest.version === version) return { release, manifest };
  const is = `${manifest.name}@${manifest.version}`;
  throw new LatticeError('ARTIFACT_INVALID', `A gateway sent ${is} instead of ${name}@${version}.`);
}

async function fetchChunk(options: Download, gateway: string, chunk: string): Promise<Uint8Array> {
  const bytes = await get(options, `${gateway}/artifacts/chunks/${chunk}`);
  if (chunkHash(bytes) === chunk) return bytes;
  throw new LatticeError('ARTIFACT_INVALID', `A chunk is corrupt: ${chunk.slice(0, 16)}….`);
}

/** With the site's CA, redirects are not followed, since one could lead to plaintext. Without it, a proxy may redirect to HTTPS. */
async function request(
  { authorization, signal, agent }: Download,
  url: string,
  timeoutMs: number,
): Promise<{ status: number; body: Uint8Array }> {
  const headers: Record<string, string> = authorization === undefined ? {} : { authorization };
  if (agent === undefined) {
    const response = await gatewayRequest(url, { headers, timeoutMs, signal });
    return { status: response.status, body: await response.bytes() };
  }
  const options = { agent, headers, signal: AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]) };
  return httpRequest(url, options, ANSWER_BYTES_MAX).catch((error: Error) => {
    throw certificateError(error, new URL(url).origin, systemClock.wallMs()) ?? error;
  });
}

async function get(options: Download, url: string): Promise<Uint8Array> {
  const response = await request(options, url, ANSWER_TIMEOUT_MS);
  if (response.status === 200) return response.body;
  if (response.status === 404) throw new LatticeError('ARTIFACT_UNKNOWN', `${url} was not found.`);
  throw new LatticeError('UNREACHABLE', `${url} returned HTTP ${response.status}.`);
}

/**
 * Tries each gateway in turn. If all fail, an untrusted signature is reported first: it is the same everywhere, and some
 * addresses may never be reachable. Next comes an unreachable gateway, which may have what the others lack.
 */
async function fromAny<T>(gateways: readonly string[], ask: (gateway: string) => Promise<T>): Promise<T> {
  const faults: LatticeError[] = [];
  for (const gateway of gateways) {
    try {
      return await ask(gateway);
    } catch (error) {
      faults.push(
        error instanceof LatticeError
          ? error
          : new LatticeError('UNREACHABLE', `${gateway}: ${messageOf(error)}.`, { cause: error }),
      );
    }
  }
  const faultOf = (wanted: string): LatticeError | undefined => faults.find(({ code }) => code === wanted);
  throw (
    faultOf('ARTIFACT_UNTRUSTED') ??
    faultOf('CERTIFICATE_INVALID') ??
    faultOf('UNREACHABLE') ??
    (faults[0] as LatticeError)
  );
}

/** Moves the gateway that answers /health first to the front. */
async function nearestFirst(gateways: readonly string[], options: Download): Promise<string[]> {
  if (gateways.length < 2) return [...gateways];
  const answered: string[] = [];
  const first = Promise.withResolvers<void>();
  const asked = gateways.map(async (gateway) => {
    await request({ ...options, authorization: undefined }, `${gateway}/health`, NEAREST_TIMEOUT_MS);
    answered.push(gateway);
    first.resolve();
  });
  await Promise.race([first.promise, Promise.allSettled(asked)]);
  return [...answered, ...gateways.filter((gateway) => !answered.includes(gateway))];
}
