// The SDK and React make one large bundle, and their "use client" means nothing here.
export default { build: { chunkSizeWarningLimit: 1_000, rolldownOptions: { checks: { moduleLevelDirective: false } } } };
