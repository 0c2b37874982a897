version: emco/v2
resourceContext:
  anchor: projects/shop/logical-clouds/web/update
