export { PipelineWatch } from './pipeline-watch.ts';
export { SiteInspector } from './site-inspector.ts';
