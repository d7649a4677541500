// The code that builds the dashboards is left out, since the Grafana SDK is not installed with Lattice.
export { DATA_SOURCES, FOLDER_TITLE, INTERVAL_MIN, type Language, METRICSQL_PARAMETERS } from './data-source.ts';
export { panelFault } from './panel-queries.ts';
export { providers } from './provision.ts';
export { dashboardsOf, languageOf, setOf, storeCaOf, storeUrlsOf } from './setup.ts';
