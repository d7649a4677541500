import { errnoOf, LatticeError } from '../../../core/errors/index.ts';
import { answerOf, gatewayRequest } from '../../../core/gateway-client/index.ts';
import type { Endpoints } from '../../../core/local-mesh/index.ts';

const TIMEOUT_MS = 60_000;

/**
 * Asks the gateways in turn until one answers; for requests that may be carried out twice, also half. Bytes are put, objects posted.
 * Undefined for what is not there. Throws UNREACHABLE and what the gateway says.
 */
export async function askAnyGateway(
  endpoints: Endpoints,
  path: string,
  body?: object | Uint8Array<ArrayBuffer>,
): Promise<unknown> {
  let fault: unknown;
  for (const { http } of endpoints.gateways) {
    let response: Response;
    try {
      response = await gatewayRequest(`${http}/artifacts${path}`, { account: endpoints, body, timeoutMs: TIMEOUT_MS });
    } catch (error) {
      fault = error;
      continue;
    }
    return answerOf(response, body !== undefined);
  }
  const why = errnoOf((fault as Error | undefined)?.cause) ?? 'timed out';
  throw new LatticeError('UNREACHABLE', `No gateway responded: ${why}.`, { cause: fault });
}
