export { AdvertisedShares, isOfflineFilter, toOfflineFilter } from './advertised.ts';
export { type Except, ShareRouter } from './share-router.ts';
