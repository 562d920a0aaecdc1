global: {team: shop}
podlease: {enabled: true}
