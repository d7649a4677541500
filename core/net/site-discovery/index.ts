export { SiteResponder } from './responder.ts';
export { searchSite } from './search.ts';
