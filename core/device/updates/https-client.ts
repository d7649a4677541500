import type { IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { GatewayRequest } from '../../gateway-client/request.ts';
import { systemClock } from '../../time/index.ts';
import { certificateError, type DeviceTls, downloadTlsOptions } from '../tls/index.ts';

export type Get = (url: string, request: Pick<GatewayRequest, 'headers'> & Limits) => Promise<Response>;
type Limits = { timeoutMs: number; signal: AbortSignal };

/** GET requests with a device's CA, which `fetch` cannot be given. Redirects are not followed: one could lead to plaintext. */
export function httpsClient(tls: DeviceTls): { get: Get; close(): void } {
  const https = process.getBuiltinModule('node:https');
  const agent = new https.Agent({ ...downloadTlsOptions(tls), keepAlive: true });
  const get: Get = async (url, { headers = {}, timeoutMs, signal }) => {
    const options = { agent, headers, signal: AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]) };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      https
        .get(url, options, resolve)
        .on('error', (error) => reject(certificateError(error, new URL(url).origin, systemClock.wallMs()) ?? error));
    });
    const body = await buffer(response);
    return new Response(body.length === 0 ? null : body, { status: response.statusCode as number });
  };
  return { get, close: () => agent.destroy() };
}
