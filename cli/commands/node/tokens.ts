import { oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { printWarning } from '../../../core/inputs/data-files/index.ts';
import { TOKEN_KINDS, unreachableText } from '../../../core/operations/tokens.text.ts';
import { TOKENS } from '../../../core/operations/tokens.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { SiteOptions } from '../../clients/site.ts';

export async function listTokens(options: SiteOptions): Promise<number> {
  const list = await callSite(options, TOKENS.list);
  if (list.unreachable.length > 0) printWarning(unreachableText(list.unreachable));
  const rows = list.tokens.map(({ id, kind, subject, by = 'unknown', expiresMs }) => [
    id,
    TOKEN_KINDS[kind],
    oneLine(subject),
    oneLine(by),
    expiresMs === undefined ? 'never' : new Date(expiresMs).toISOString(),
  ]);
  const text = rows.length > 0 ? table(['ID', 'KIND', 'FOR', 'ISSUER', 'EXPIRES'], rows) : 'No open tokens or links.';
  return printResult(options.json, list, text);
}

export async function revokeToken(options: SiteOptions, id: string): Promise<number> {
  const token = await callSite(options, TOKENS.revoke, { params: { id } });
  return printResult(options.json, token, `Revoked the ${TOKEN_KINDS[token.kind]} for ${oneLine(token.subject)}.`);
}
