import { z } from 'zod';
import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { systemRandom } from '../../core/base/random/index.ts';
import { backoffMs, delay } from '../../core/base/time/index.ts';
import { readResponse } from '../../core/clients/gateway-client/index.ts';
import { certificateError, type DeviceTls, readDeviceTls, siteCasIn, tlsOptions } from '../../core/device/tls/index.ts';
import { httpRequest } from '../../core/net/http/request.ts';
import { hostOf, isLoopback, withHost } from '../../core/net/index.ts';
import type { ShimConfig } from '../config.ts';
import type { PartHost, ShimPart } from '../part.ts';
import type { Identity } from './identity.ts';

const TIMEOUT_MS = 10_000;
const ANSWER_BYTES_MAX = 1024 ** 2;
const WAITING = { firstMs: 500, lastMs: 15_000 };
/** A refusal is nearly always final, but a site with a wrong clock may change its mind. */
const REFUSED = { firstMs: 500, lastMs: 300_000 };

const answerSchema = z.object({ id: z.string(), password: z.string().optional() });
type Answer = z.output<typeof answerSchema>;

/** Asks the site for this Pi's password until it gets one. Then saves it, and restarts the shim. */
export function awaitApproval(
  config: ShimConfig,
  { token, gateways }: NonNullable<ShimConfig['enrolment']>,
  { device, serial, secret, savePassword }: Identity,
  { clock, log, onStatus, restart }: PartHost,
): ShimPart {
  const [stopped, random, tls] = [new AbortController(), systemRandom(), readDeviceTls(config)];
  const { signal } = stopped;
  const body = JSON.stringify({ token, serial, secret });
  /** The configured gateways, then the same ports wherever mDNS finds the site, whose address may have changed since flashing. */
  async function* addresses(): AsyncGenerator<string> {
    yield* gateways;
    if (!config.discovery || gateways.map(hostOf).every(isLoopback)) return;
    const { searchSite } = await import('../../core/net/site-discovery/index.ts');
    const hosts = (await searchSite(siteCasIn(tls.ca ?? ''), clock, signal)).map(hostOf);
    yield* new Set(hosts.flatMap((host) => gateways.map((url) => withHost(url, host))));
  }
  const askAny = async (): Promise<Answer> => {
    let first: unknown;
    for await (const url of addresses()) {
      try {
        return await ask(url, body, tls, signal);
      } catch (error) {
        if (codeOf(error) === 'ENROLMENT_REFUSED' || signal.aborted) throw error;
        first ??= certificateError(error as Error, url, clock.wallMs());
        first ??= new LatticeError('UNREACHABLE', `${url}: ${messageOf(error)}`);
      }
    }
    throw first;
  };
  const run = async (): Promise<void> => {
    let shown = '';
    for (let attempt = 0; !signal.aborted; attempt++) {
      let status: string;
      try {
        const { id, password } = await askAny();
        if (password !== undefined) {
          await savePassword(password);
          log.info('approved; restarting with the new login');
          return restart?.();
        }
        status = `Waiting for approval as ${device}, with the id ${id}.`;
      } catch (error) {
        status = `${codeOf(error)}: ${messageOf(error)}`;
      }
      if (signal.aborted) return;
      if (status !== shown) log.info({ status }, 'not enrolled; buffering readings on disk');
      shown = status;
      onStatus(status);
      await delay(
        clock,
        backoffMs(attempt, random, status.startsWith('ENROLMENT_REFUSED') ? REFUSED : WAITING),
        signal,
      );
    }
  };
  let running: Promise<void> | undefined;
  return {
    start() {
      running = run();
    },
    async stop() {
      stopped.abort();
      await running;
    },
  };
}

/** Trusts only the card's CA. A site's certificates have no expiry, so the Pi's clock may be wrong. */
async function ask(gateway: string, body: string, tls: DeviceTls, stop: AbortSignal): Promise<Answer> {
  const signal = AbortSignal.any([stop, AbortSignal.timeout(TIMEOUT_MS)]);
  const options = { ...tlsOptions(tls), method: 'POST', headers: { 'content-type': 'application/json' }, agent: false };
  const response = await httpRequest(
    new URL('/enrol', gateway),
    { ...options, protocol: 'https:', body, signal },
    ANSWER_BYTES_MAX,
  );
  return answerSchema.parse(await readResponse(new Response(String(response.body), { status: response.status })));
}
