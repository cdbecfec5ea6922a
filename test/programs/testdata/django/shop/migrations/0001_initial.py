"""Plain tables with generated IDs and foreign keys, beside those of Django's own applications."""

from django.conf import settings
from django.db import migrations, models
from django.db.migrations.operations.base import Operation


class Migration(migrations.Migration):
    initial: bool = True
    dependencies: list[tuple[str, str]] = [migrations.swappable_dependency(settings.AUTH_USER_MODEL)]

    operations: list[Operation] = [
        migrations.CreateModel(
            name="Product",
            fields=[
                ("id", models.BigAutoField(primary_key=True)),
                ("name", models.CharField(max_length=100, unique=True)),
                ("price", models.DecimalField(max_digits=10, decimal_places=2)),
            ],
        ),
        migrations.CreateModel(
            name="Order",
            fields=[
                ("id", models.BigAutoField(primary_key=True)),
                ("customer", models.ForeignKey(settings.AUTH_USER_MODEL, on_delete=models.PROTECT)),
                ("product", models.ForeignKey("shop.Product", on_delete=models.PROTECT)),
                ("quantity", models.PositiveIntegerField()),
            ],
        ),
    ]
