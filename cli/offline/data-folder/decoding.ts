import { join } from 'node:path';
import { loadConfig, parseConfig } from '../../../core/base/config/index.ts';
import { createInputs, type InputRule, type InputsConfig, withRules } from '../../../core/inputs/index.ts';
import { hasDigest, rejecting } from '../../../core/inputs/sources.ts';
import { SETTINGS } from '../../../core/operations/settings.ts';
import type { DecodeOptions } from '../../../core/protocol/index.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { loadEndpoints, readSettings, readSiteName } from '../../../core/site/local-mesh/index.ts';
import { gatewayConfigSchema } from '../../../gateway/config.ts';
import { decodeOptionsOf } from '../../../gateway/wiring/device-notes.ts';
import { callSite } from '../../clients/gateway-api.ts';

const TIMEOUT_MS = 10_000;
const HIDDEN = "This login has no copy of the rule's source. Give it with --codec or --proto.";

const schema = gatewayConfigSchema
  .pick({ site: true, accounts: true, inputs: true, timeZone: true, trustedAccounts: true })
  .loose();

/** How gateways decode messages: by their configuration file, or the data folder and the running site. Throws CONFIG_INVALID. */
export async function siteDecoding(
  dataDir: string,
  configFile?: string,
  added: InputRule[] = [],
): Promise<DecodeOptions & { inputsConfig: InputsConfig }> {
  const config = configFile === undefined ? configOf(dataDir) : loadConfig(configFile, schema);
  if (configFile === undefined)
    config.timeZone = (await liveTimeZone(dataDir).catch(() => undefined)) ?? config.timeZone;
  const inputsConfig = withRules(config.inputs, added);
  inputsConfig.rules = inputsConfig.rules.map((rule) => (hasDigest(rule) ? rejecting(rule, HIDDEN) : rule));
  return { ...decodeOptionsOf(config), inputs: createInputs(inputsConfig), inputsConfig };
}

async function liveTimeZone(data: string): Promise<string> {
  return (await callSite({ data }, SETTINGS.get, { query: { local: 'true' }, timeoutMs: TIMEOUT_MS })).settings
    .timeZone;
}

function configOf(dataDir: string): ReturnType<typeof schema.parse> {
  const { inputs, gateway } = readSettings(dataDir);
  const site = isContext(dataDir) ? loadEndpoints(dataDir).site : readSiteName(dataDir);
  return parseConfig(JSON.stringify({ site, ...gateway, inputs }), schema, join(dataDir, 'settings.yaml'));
}
