import { setEnvironmentData } from 'node:worker_threads';
import { hostOf, hostPort } from '../core/net/index.ts';
import type { Endpoints } from '../core/site/local-mesh/index.ts';
import { isTrialFolder, TRIAL_KEY, type Trial } from '../core/site/trial/index.ts';

/** If the folder holds a trial copy, confines this process to it and to the listeners in `own`. Other sites never load the sandbox. */
export async function confineTrial(dataDir: string, own?: Endpoints): Promise<void> {
  if (!isTrialFolder(dataDir)) return;
  const { brokers = [], gateways = [], stores = [], nodes = [], console } = own ?? {};
  const portOf = (url: string): number => Number(new URL(url).port);
  const apis = [...brokers, ...gateways].flatMap(({ http }) => http ?? []);
  apis.push(...[...stores, ...nodes].map(({ url }) => url));
  const addresses = apis.concat(console ?? []).map((url) => hostPort(hostOf(url), portOf(url)));
  addresses.push(...brokers.map(({ host, port }) => hostPort(host, port)));
  const trial: Trial = {
    dataDir,
    addresses,
    apiPorts: apis.map(portOf),
    ...(console && { consolePort: portOf(console) }),
  };
  setEnvironmentData(TRIAL_KEY, trial);
  await import('./trial-sandbox.ts');
}
