import { LatticeError } from '../../base/errors/index.ts';
import { PROTOCOL_HEADER, PROTOCOL_VERSION, protocolIn } from '../../protocol/versions.ts';
import { VERSION } from '../../version.ts';
import { type GatewayRequest, gatewayRequest } from './request.ts';

/** The gateways that have shown a recent enough version. They are not asked again, since a site is never downgraded. */
const current = new Set<string>();

/** A later version is accepted too, since the documented API keeps working. */
const isCurrent = ({ headers }: Response): boolean => protocolIn(headers.get(PROTOCOL_HEADER)) >= PROTOCOL_VERSION;

/** Throws VERSION_MISMATCH if the response is from a gateway that is too old. A proxy's error page is not JSON, and proves nothing. */
export function checkVersion(response: Response): void {
  if (isCurrent(response) || !response.headers.get('content-type')?.includes('json')) return;
  const detail = `${new URL(response.url).origin} runs a version of Lattice that is too old for this one (${VERSION}).`;
  throw new LatticeError('VERSION_MISMATCH', detail);
}

/**
 * Like gatewayRequest, but rejects with VERSION_MISMATCH if the gateway is too old, in which case nothing was changed. Such a gateway
 * could ignore a part of a change, so the first change waits for the gateway's version.
 */
export async function siteRequest(gateway: string, path: string, request: GatewayRequest): Promise<Response> {
  const base = gateway.replace(/\/$/, '');
  const probe = async (): Promise<void> => {
    const { timeoutMs = Number.POSITIVE_INFINITY, signal, fetch } = request;
    const response = await gatewayRequest(`${base}/health`, { timeoutMs, signal, fetch });
    await response.arrayBuffer();
    checkVersion(response);
    if (isCurrent(response)) current.add(base);
  };
  const isRead = (request.method ?? 'GET') === 'GET' && request.body === undefined;
  if (!isRead && !current.has(base)) await probe();
  const response = await gatewayRequest(base + path, request);
  if (isCurrent(response)) current.add(base);
  // The HTTP server's own errors, such as for an oversized header, have no version either.
  else if (isRead && response.ok) checkVersion(response);
  else if (isRead && !current.has(base)) await probe();
  return response;
}
