import { messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { createReader, MetricsQlReader, outputOf } from '../../../core/clients/store-client/index.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { type Endpoints, loadSettings, siteEngines } from '../../../core/site/local-mesh/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { panelFault } from '../../../dashboards/grafana/index.ts';

export interface PanelCheck {
  /** False for a write-only store, and for an external one away from the site's machines, which have its credentials. */
  isChecked: boolean;
  fault?: string | undefined;
}

/** Runs queries of Grafana's dashboards on the site's store. */
export async function checkPanelQueries(dataDir: string, endpoints: Endpoints, clock: Clock): Promise<PanelCheck> {
  const { isEmbedded, language } = outputOf(endpoints.store);
  const target = isEmbedded || !language || isContext(dataDir) ? undefined : siteEngines(loadSettings(dataDir)).store;
  if (!isEmbedded && target === undefined) return { isChecked: false };
  const reader = target && createReader(target, { clock });
  const run = async (query: string): Promise<string | undefined> => {
    try {
      await (reader instanceof MetricsQlReader
        ? reader.evaluate(query)
        : (reader?.query?.(query) ?? queryStore(endpoints, query)));
      return undefined;
    } catch (error) {
      return messageOf(error).replace(`${query}: `, '');
    }
  };
  return { isChecked: true, fault: await panelFault(endpoints, clock.wallMs(), run).finally(() => reader?.close()) };
}
