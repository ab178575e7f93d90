from django.db import models


class Order(models.Model):
    paid = models.IntegerField(default=0)

    def __str__(self) -> str:
        return f"order {self.pk}"


class Entry(models.Model):
    """A row that a step of a random workflow has written."""

    lane = models.TextField()
    text = models.TextField()

    def __str__(self) -> str:
        return self.text
