version: emco/v2
resourceContext:
  anchor: projects/shop/logical-clouds/admin/instantiate
---
version: emco/v2
resourceContext:
  anchor: projects/shop/logical-clouds/web/instantiate
