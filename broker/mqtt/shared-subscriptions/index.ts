export { AdvertisedShares } from './advertised.ts';
export { type Except, ShareRouter } from './share-router.ts';
