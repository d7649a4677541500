export {
  Catalogue,
  type DatabaseRecord,
  type MeasurementRecord,
  type PolicyRecord,
  sortedSeries,
} from './catalogue.ts';
export {
  type CatalogueChange,
  changeCatalogue,
  checkCatalogueFormat,
  encryptCatalogue,
  isCatalogueLost,
  readOrResetCatalogue,
  upgradeCatalogue,
} from './database-file.ts';
export { byKey, cachedFold } from './series-list.ts';
export { type Layout, SeriesRecord } from './series-record.ts';
export { changesOf, noteWrite, storedOf, type Watch } from './watches.ts';
